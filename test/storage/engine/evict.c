/*
 * Drops a file from the page cache. Exits with 2 if reads cannot detect that: on tmpfs, on
 * overlayfs and under qemu-user.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

/* The kernel's values. A C library without RWF_NOWAIT must fail the test, not skip it. */
enum { NOWAIT = 8, TMPFS_MAGIC = 0x01021994 };

int main(int argc, char **argv) {
  int fd = open(argv[1], O_RDONLY);
  struct statfs fs;
  if (fd < 0 || fdatasync(fd) != 0 || fstatfs(fd, &fs) != 0) return 1;
  if (fs.f_type == TMPFS_MAGIC) return 2;
  char byte;
  struct iovec buffer = {&byte, 1};
  if (syscall(SYS_preadv2, fd, &buffer, 1L, 0L, 0L, NOWAIT) < 0 && errno != EAGAIN)
    return errno == EOPNOTSUPP || errno == ENOSYS ? 2 : 1;
  return posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED) != 0;
}
