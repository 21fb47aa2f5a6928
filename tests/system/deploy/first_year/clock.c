/* Moves the wall clock of a process forward as the file SHIFTS says, while the process runs.
 * libfaketime does not fit: sudo drops its variables, and it would make old files young again. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define NEXT(name) static typeof(name) *next; if (!next) next = dlsym(RTLD_NEXT, #name)

static const volatile struct {
    int64_t count;
    struct { int64_t pid, lead; } timers;
    struct { int64_t since, offset; } at[254];
} *shifts;

__attribute__((constructor)) static void map_shifts(void) {
    int file = open(SHIFTS, O_RDONLY | O_CLOEXEC);
    if (file < 0) return;
    shifts = mmap(0, sizeof *shifts, PROT_READ, MAP_SHARED, file, 0);
    close(file);
}

/* Returns what the clock showed at a real time. A time that a program has set is shifted already. */
static int64_t shift(int64_t real) {
    for (int64_t i = shifts ? shifts->count - 1 : -1; i >= 0; i--)
        if (real >= shifts->at[i].since)
            return real > shifts->at[0].since + 86400 ? real : real + shifts->at[i].offset;
    return real;
}

/* Only an event loop's monotonic clock may lead, because threads pass theirs to the kernel. */
static int64_t get_timer_lead(void *caller) {
    Dl_info library;
    if (!shifts || shifts->timers.pid != getpid() || !dladdr(caller, &library)) return 0;
    return strstr(library.dli_fname, "/uvloop/") ? shifts->timers.lead : 0;
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    NEXT(clock_gettime);
    int result = next(clock, now);
    if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) now->tv_sec = shift(now->tv_sec);
    else now->tv_sec += get_timer_lead(__builtin_return_address(0));
    return result;
}

int gettimeofday(struct timeval *now, void *zone) {
    struct timespec exact;
    clock_gettime(CLOCK_REALTIME, &exact);
    TIMESPEC_TO_TIMEVAL(now, &exact);
    return 0;
}

time_t time(time_t *copy) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (copy) *copy = now.tv_sec;
    return now.tv_sec;
}

int sem_timedwait(sem_t *semaphore, const struct timespec *until) {
    struct timespec now, end;
    clock_gettime(CLOCK_REALTIME, &now);
    clock_gettime(CLOCK_MONOTONIC, &end);
    int64_t nanoseconds = end.tv_nsec + until->tv_nsec - now.tv_nsec + 1000000000;
    end.tv_sec += until->tv_sec - now.tv_sec - 1 + nanoseconds / 1000000000;
    end.tv_nsec = nanoseconds % 1000000000;
    return sem_clockwait(semaphore, CLOCK_MONOTONIC, &end);
}

#define STAT(name, parameters, arguments) \
    int name parameters { \
        NEXT(name); \
        if (next arguments) return -1; \
        file->st_mtime = shift(file->st_mtime); \
        file->st_ctime = shift(file->st_ctime); \
        return 0; \
    }
#define STATS(bits) \
    STAT(stat##bits, (const char *path, struct stat##bits *file), (path, file)) \
    STAT(lstat##bits, (const char *path, struct stat##bits *file), (path, file)) \
    STAT(fstat##bits, (int fd, struct stat##bits *file), (fd, file)) \
    STAT(fstatat##bits, (int fd, const char *path, struct stat##bits *file, int flags), \
         (fd, path, file, flags))
STATS()
STATS(64)

/* Programs built for glibc before 2.33, such as portable builds of Python, call these instead. */
int __xstat64(int version, const char *path, struct stat64 *file) { return stat64(path, file); }
int __lxstat64(int version, const char *path, struct stat64 *file) { return lstat64(path, file); }
int __fxstat64(int version, int fd, struct stat64 *file) { return fstat64(fd, file); }
int __fxstatat64(int version, int fd, const char *path, struct stat64 *file, int flags) {
    return fstatat64(fd, path, file, flags);
}
