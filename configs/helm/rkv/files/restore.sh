# Passes its arguments to `rkv backup`, as in `restore FILE`. Without any, it lists the backups and fails.
[ $# -eq 0 ] || exec rkv backup "$@"
shopt -s nullglob
for file in *.rkvb; do
  echo "$file: $(rkv backup verify "$file" -o table 2>&1)"
done
[ -z "${ARCHIVE:-}" ] || rkv backup list "$ARCHIVE" -o table 2>&1 || true
# Not on stderr, which a pod's log can put in the middle of the list.
echo "nothing was restored: set restore.args to restore or restore-keys, followed by ${ARCHIVE:+$ARCHIVE and a point, or by }one of these files"
exit 2
