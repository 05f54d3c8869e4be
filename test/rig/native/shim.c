// Preloaded into User Mode Linux, so that it runs on newer processors and with an older glibc.
//
// With AVX-512 or AMX, the XSAVE area is larger than the buffer of Linux 6.1, but PTRACE_SETREGSET requires
// the whole area. This wrapper of ptrace() keeps a whole area for each of the kernel's buffers.
#define _GNU_SOURCE
#include <elf.h>
#include <errno.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define AREA_BYTES 16384
#define TABLE_SLOTS 65536
#define AREAS_PER_MAPPING 64

struct area {
  void *kernel_buffer;
  size_t length;
  char bytes[AREA_BYTES];
};

static struct area *new_area(void *kernel_buffer) {
  static struct area *next, *end;
  if (next == end) {
    next = (struct area *)syscall(SYS_mmap, 0, AREAS_PER_MAPPING * sizeof *next, PROT_READ | PROT_WRITE,
                                  MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    end = next + AREAS_PER_MAPPING;
  }
  next->kernel_buffer = kernel_buffer;
  return next++;
}

// Finds or creates the area of a buffer. Returns NULL if the hash table is full.
static struct area *area_of(void *kernel_buffer) {
  static struct area *table[TABLE_SLOTS];
  uint32_t hash = ((uintptr_t)kernel_buffer >> 4) * 2654435761u >> 16;
  for (int i = 0; i < TABLE_SLOTS; i++) {
    struct area **slot = &table[(hash + i) % TABLE_SLOTS];
    if (!*slot) *slot = new_area(kernel_buffer);
    if ((*slot)->kernel_buffer == kernel_buffer) return *slot;
  }
  return NULL;
}

static long real_ptrace(long request, long pid, uintptr_t address, void *data) {
  return syscall(SYS_ptrace, request, pid, address, data);
}

static long transfer_xstate(long request, pid_t pid, struct iovec *part) {
  struct area *area = area_of(part->iov_base);
  if (!area) return real_ptrace(request, pid, NT_X86_XSTATE, part);
  struct iovec whole = {area->bytes, AREA_BYTES};
  if (request == PTRACE_GETREGSET || area->length == 0) {
    if (real_ptrace(PTRACE_GETREGSET, pid, NT_X86_XSTATE, &whole) != 0) return -1;
    area->length = whole.iov_len;
  }
  size_t shared = MIN(part->iov_len, area->length);
  if (request == PTRACE_GETREGSET) {
    memcpy(part->iov_base, area->bytes, shared);
    part->iov_len = shared;
    return 0;
  }
  memcpy(area->bytes, part->iov_base, shared);
  whole.iov_len = area->length;
  return real_ptrace(request, pid, NT_X86_XSTATE, &whole);
}

long ptrace(enum __ptrace_request request, ...) {
  va_list arguments;
  va_start(arguments, request);
  pid_t pid = va_arg(arguments, pid_t);
  uintptr_t address = va_arg(arguments, uintptr_t);
  void *data = va_arg(arguments, void *);
  va_end(arguments);

  // The system call stores the word that the library function returns.
  if (request >= PTRACE_PEEKTEXT && request <= PTRACE_PEEKUSER) {
    long word = 0;
    if (real_ptrace(request, pid, address, &word) < 0) return -1;
    errno = 0;
    return word;
  }
  if ((request == PTRACE_GETREGSET || request == PTRACE_SETREGSET) && address == NT_X86_XSTATE)
    return transfer_xstate(request, pid, data);
  return real_ptrace(request, pid, address, data);
}

// Kernels of newer Debian suites call these functions. See allow_older_glibc() in uml/build.py.
#if !__GLIBC_PREREQ(2, 38)
long __isoc23_strtol(const char *text, char **end, int base) { return strtol(text, end, base); }

unsigned long __isoc23_strtoul(const char *text, char **end, int base) { return strtoul(text, end, base); }

int __isoc23_sscanf(const char *text, const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  int count = vsscanf(text, format, arguments);
  va_end(arguments);
  return count;
}
#endif
