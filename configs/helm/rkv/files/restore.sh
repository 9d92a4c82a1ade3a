# Passes its arguments to `rkv backup restore`. Without any, it lists the backups and fails.
[ $# -eq 0 ] || exec rkv backup restore "$@"
for file in *.rkvb; do
  echo "$file: $(rkv backup verify "$file" -o table 2>&1)"
done
# Not on stderr, which a pod's log can put in the middle of the list.
echo 'nothing was restored: set restore.args to one of these files'
exit 2
