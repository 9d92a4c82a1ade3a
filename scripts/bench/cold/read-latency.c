/*
 * An LD_PRELOAD library that delays each pread that misses the operating system's cache by
 * LATENCY_US, as a network volume would. Mapped files and read(2) escape the delay.
 *
 * A failed RWF_NOWAIT read already fetches its data. The library remembers when that data would have
 * arrived, so that a server cannot escape the delay by trying such a read first.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define SLOT_BITS 16

/* By a hash of descriptor and offset. A collision can only add a delay. */
static _Atomic int64_t arrivals_us[1 << SLOT_BITS];

static _Atomic int64_t *arrival_us(int fd, off64_t offset) {
  uint64_t hash = ((uint64_t)offset ^ (uint64_t)fd << 40) * 0x9e3779b97f4a7c15;
  return &arrivals_us[hash >> (64 - SLOT_BITS)];
}

static int64_t now_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000LL + now.tv_nsec / 1000;
}

ssize_t preadv64v2(int fd, const struct iovec *parts, int part_count, off64_t offset, int flags) {
  int64_t started_us = now_us();
  if (flags == RWF_NOWAIT && started_us < *arrival_us(fd, offset)) {
    errno = EAGAIN;
    return -1;
  }
  ssize_t count = syscall(SYS_preadv2, fd, parts, part_count, offset, 0L, flags);
  if (flags == RWF_NOWAIT && (count < 0 ? errno == EAGAIN : count < (ssize_t)parts->iov_len))
    *arrival_us(fd, offset) = started_us + LATENCY_US;
  return count;
}

ssize_t pread64(int fd, void *buffer, size_t size, off64_t offset) {
  struct iovec whole = {buffer, size};
  if (preadv64v2(fd, &whole, 1, offset, RWF_NOWAIT) == (ssize_t)size) return size;
  int64_t remaining_us = *arrival_us(fd, offset) - now_us();
  if (remaining_us > 0) usleep(remaining_us);
  return preadv64v2(fd, &whole, 1, offset, 0);
}

ssize_t pread(int fd, void *buffer, size_t size, off_t offset) {
  return pread64(fd, buffer, size, offset);
}
