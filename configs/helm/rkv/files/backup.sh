# Adds a backup to the working directory. The argument is the number of backups to keep.
rm -f -- *.partial
file=$(date -u +%Y%m%dT%H%M%SZ).rkvb
rkv backup create --no-record "$file"
rkv backup verify "$file"
rkv backup record
rkv backup prune --keep "$1" ./*Z.rkvb
