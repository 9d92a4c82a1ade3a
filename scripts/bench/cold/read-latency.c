/*
 * An LD_PRELOAD library that delays each pread that misses the operating system's cache by
 * LATENCY_US, as a network volume would. Mapped files and read(2) escape the delay.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <sys/uio.h>
#include <unistd.h>

ssize_t pread64(int fd, void *buffer, size_t size, off64_t offset) {
  size_t done = 0;
  int flags = RWF_NOWAIT;
  while (done < size) {
    struct iovec rest = {(char *)buffer + done, size - done};
    ssize_t count = preadv64v2(fd, &rest, 1, offset + done, flags);
    if (count == 0) break;
    if (count > 0) {
      done += count;
    } else if (flags == RWF_NOWAIT) {
      if (errno == EAGAIN) usleep(LATENCY_US);
      flags = 0;
    } else {
      return -1;
    }
  }
  return done;
}

ssize_t pread(int fd, void *buffer, size_t size, off_t offset) {
  return pread64(fd, buffer, size, offset);
}
