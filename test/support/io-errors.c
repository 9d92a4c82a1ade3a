/*
 * An LD_PRELOAD library that fails file I/O with EIO. Each line of the file RULES_PATH is
 * "r|w OFFSET LENGTH GLOB". Mapped files escape it.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

/* Returns how many of the bytes precede the first bad one, or -1 with errno set if none does. */
static ssize_t usable_bytes(char operation, int fd, long offset, ssize_t size) {
  FILE *rules = fopen(RULES_PATH, "re");
  if (rules == NULL) return size;
  char link[32], path[4096] = "", glob[4096], kind;
  long start, length;
  sprintf(link, "/proc/self/fd/%d", fd);
  readlink(link, path, sizeof path - 1);
  while (size > 0 && fscanf(rules, " %c %ld %ld %4095[^\n]", &kind, &start, &length, glob) == 4)
    if (kind == operation && offset < start + length && start < offset + size && !fnmatch(glob, path, 0))
      size = offset < start ? start - offset : -1;
  fclose(rules);
  if (size < 0) errno = EIO;
  return size;
}

ssize_t pread64(int fd, void *buffer, size_t size, off_t offset) {
  ssize_t usable = usable_bytes('r', fd, offset, size);
  return usable < 0 ? -1 : syscall(SYS_pread64, fd, buffer, usable, offset);
}

/* LevelDB calls this only with RWF_NOWAIT, and an unreadable page is never cached. */
ssize_t preadv64v2(int fd, const struct iovec *parts, int count, off_t offset, int flags) {
  if (usable_bytes('r', fd, offset, parts->iov_len) == (ssize_t)parts->iov_len)
    return syscall(SYS_preadv2, fd, parts, count, offset, 0L, flags);
  errno = EAGAIN;
  return -1;
}

/* LevelDB reads its log and manifest with this. */
size_t(fread_unlocked)(void *buffer, size_t size, size_t count, FILE *file) {
  ssize_t usable = usable_bytes('r', fileno(file), ftell(file), size * count);
  size_t done = usable < 0 ? 0 : fread(buffer, size, usable / size, file);
  if (usable < (ssize_t)(size * count)) errno = EIO;
  return done;
}

ssize_t pwrite64(int fd, const void *buffer, size_t size, off_t offset) {
  ssize_t usable = usable_bytes('w', fd, offset, size);
  return usable < 0 ? -1 : syscall(SYS_pwrite64, fd, buffer, usable, offset);
}

/* musl has only these names, and some builds of libuv call them on glibc too. */
ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags) {
  return preadv64v2(fd, parts, count, offset, flags);
}

ssize_t pread(int fd, void *buffer, size_t size, off_t offset) { return pread64(fd, buffer, size, offset); }

ssize_t pwrite(int fd, const void *buffer, size_t size, off_t offset) { return pwrite64(fd, buffer, size, offset); }

int fdatasync(int fd) { return usable_bytes('w', fd, 0, 1) < 0 ? -1 : syscall(SYS_fdatasync, fd); }

int fsync(int fd) { return usable_bytes('w', fd, 0, 1) < 0 ? -1 : syscall(SYS_fsync, fd); }
