/* What Debian's libstdc++ and libgcc need from glibc, so that linux.sh can load them on musl. */
#include <stdlib.h>

char __libc_single_threaded = 0;
unsigned __cpu_model[4];

int __cpu_indicator_init(void) { return 0; }

/* Skipping the destructors of thread-local objects only leaks them. */
int __cxa_thread_atexit_impl(void (*destructor)(void *), void *object, void *library) { return 0; }

#define UNUSED(name) \
  void name(void) { abort(); }
UNUSED(__isoc23_strtoul)
UNUSED(__strftime_l)
UNUSED(_dl_find_object)
UNUSED(arc4random)
UNUSED(strfromf128)
UNUSED(strtof128)
