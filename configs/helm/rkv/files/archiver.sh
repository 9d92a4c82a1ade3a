# Archives the cluster in $ARCHIVE, and passes its arguments to `rkv backup follow`.
# A hook creates the user only once this pod is ready, so exiting would block `helm --wait`.
trap exit TERM
until rkv node list > /dev/null; do sleep 2; done
exec rkv backup follow "$ARCHIVE" "$@"
