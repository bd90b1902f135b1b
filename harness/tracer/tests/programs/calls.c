// One small test case for each way in which a program can block, read a clock or wait for another
// thread or process. The output must be identical natively and in virtual time, so it depends only
// on the order of events and not on their exact timing.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

extern char **environ;
static const char *name;
static volatile sig_atomic_t caught;

static void report(const char *message) { printf("%s: %s\n", name, message); fflush(stdout); }
static void expect(int condition_holds, const char *message) { if (!condition_holds) report(message); }
static void record_signal(int signal) { caught = signal; }
static void install_handler(int signal, int flags) {
    struct sigaction action = {.sa_handler = record_signal, .sa_flags = flags};
    sigaction(signal, &action, 0);
}
static long now(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time.tv_sec * 1000000000L + time.tv_nsec;
}
static struct timespec deadline_in(clockid_t clock, long ms) {
    long deadline = now(clock) + ms * 1000000L;
    return (struct timespec){deadline / 1000000000L, deadline % 1000000000L};
}
static void sleep_ms(long duration_ms) { usleep(duration_ms * 1000); }
// Returns true if between `duration_ms` and `duration_ms + 60` ms have elapsed since `start`.
static int took(long start, long duration_ms) {
    long elapsed = (now(CLOCK_MONOTONIC) - start) / 1000000;
    return elapsed >= duration_ms && elapsed < duration_ms + 60;
}

static void *print_digit(void *argument) { sleep_ms(20 * (long)argument); char digit = '0' + (long)argument; write(1, &digit, 1); return 0; }
static void sleeping(void) {
    pthread_t threads[5];
    for (long i = 0; i < 5; i++) pthread_create(&threads[i], 0, print_digit, (void *)(5 - i));
    for (int i = 0; i < 5; i++) pthread_join(threads[i], 0);
    write(1, "\n", 1);
    long start = now(CLOCK_MONOTONIC);
    struct timespec until = deadline_in(CLOCK_REALTIME, 30);
    clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &until, 0);
    expect(took(start, 30), "absolute clock_nanosleep has the wrong duration");
}

static void polling(void) {
    int fds[2];
    pipe(fds);
    struct pollfd entry = {fds[0], POLLIN, 77};
    long start = now(CLOCK_MONOTONIC);
    expect(poll(&entry, 1, 50) == 0 && entry.revents == 0 && took(start, 50), "poll timeout");
    fd_set set;
    FD_ZERO(&set);
    FD_SET(fds[0], &set);
    struct timeval timeout = {0, 50000};
    start = now(CLOCK_MONOTONIC);
    expect(select(fds[0] + 1, &set, 0, 0, &timeout) == 0 && !FD_ISSET(fds[0], &set) && took(start, 50), "select timeout");
    int epoll = epoll_create1(0);
    struct epoll_event event = {EPOLLIN, {.u32 = 5}};
    epoll_ctl(epoll, EPOLL_CTL_ADD, fds[0], &event);
    start = now(CLOCK_MONOTONIC);
    expect(epoll_wait(epoll, &event, 1, 50) == 0 && took(start, 50), "epoll timeout");
    write(fds[1], "x", 1);
    expect(poll(&entry, 1, -1) == 1 && entry.revents == POLLIN, "poll with a readable pipe");
    expect(epoll_wait(epoll, &event, 1, -1) == 1 && event.data.u32 == 5, "epoll with a readable pipe");
    FD_SET(fds[0], &set);
    expect(select(fds[0] + 1, &set, 0, 0, 0) == 1 && FD_ISSET(fds[0], &set), "select with a readable pipe");
}

static int timer_and_event[2];
static void *signal_eventfd(void *unused) { sleep_ms(20); eventfd_write(timer_and_event[1], 3); return unused; }
static void descriptors(void) {
    timer_and_event[0] = timerfd_create(CLOCK_MONOTONIC, 0);
    timer_and_event[1] = eventfd(0, 0);
    struct itimerspec time = {{0, 30000000}, {0, 30000000}};
    long start = now(CLOCK_MONOTONIC);
    timerfd_settime(timer_and_event[0], 0, &time, 0);
    unsigned long count = 0;
    expect(read(timer_and_event[0], &count, 8) == 8 && count >= 1 && took(start, 30), "first timerfd expiration");
    expect(read(timer_and_event[0], &count, 8) == 8 && count >= 1 && took(start, 60), "second timerfd expiration");
    pthread_t thread;
    pthread_create(&thread, 0, signal_eventfd, 0);
    expect(read(timer_and_event[1], &count, 8) == 8 && count == 3, "eventfd read");
    pthread_join(thread, 0);
}

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
static int turn;
static void *take_turns(void *argument) {
    for (int i = 0; i < 3; i++) {
        pthread_mutex_lock(&mutex);
        while (turn % 3 != (long)argument) pthread_cond_wait(&condition, &mutex);
        char letter = 'a' + turn++ % 3;
        write(1, &letter, 1);
        pthread_cond_broadcast(&condition);
        pthread_mutex_unlock(&mutex);
    }
    return 0;
}
static void conditions(void) {
    pthread_t threads[3];
    for (long i = 0; i < 3; i++) pthread_create(&threads[i], 0, take_turns, (void *)i);
    for (int i = 0; i < 3; i++) pthread_join(threads[i], 0);
    write(1, "\n", 1);
    long start = now(CLOCK_MONOTONIC);
    struct timespec until = deadline_in(CLOCK_REALTIME, 40);
    pthread_mutex_lock(&mutex);
    expect(pthread_cond_timedwait(&condition, &mutex, &until) == ETIMEDOUT && took(start, 40), "pthread_cond_timedwait timeout");
    pthread_mutex_unlock(&mutex);
    sem_t semaphore;
    sem_init(&semaphore, 0, 0);
    until = deadline_in(CLOCK_REALTIME, 40);
    expect(sem_timedwait(&semaphore, &until) == -1 && errno == ETIMEDOUT, "sem_timedwait timeout");
}

static pthread_mutex_t contended_mutex;
static void *hold_mutex(void *argument) { pthread_mutex_lock(&contended_mutex); if (argument) { sleep_ms(20); pthread_mutex_unlock(&contended_mutex); } return 0; }
static void mutexes(void) {
    for (int kind = 0; kind < 2; kind++) {
        pthread_mutexattr_t attributes;
        pthread_mutexattr_init(&attributes);
        if (kind == 0) pthread_mutexattr_setprotocol(&attributes, PTHREAD_PRIO_INHERIT);
        else pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
        pthread_mutex_init(&contended_mutex, &attributes);
        pthread_t thread;
        pthread_create(&thread, 0, hold_mutex, kind == 0 ? &contended_mutex : 0);
        sleep_ms(10);
        int result = pthread_mutex_lock(&contended_mutex);
        expect(result == (kind == 0 ? 0 : EOWNERDEAD), kind == 0 ? "priority-inheritance mutex" : "robust mutex with a dead owner");
        pthread_mutex_unlock(&contended_mutex);
        pthread_join(thread, 0);
    }
}

static void children(void) {
    for (int i = 0; i < 3; i++)
        if (fork() == 0) { sleep_ms(30 - 10 * i); _exit(i); }
    for (int i = 0, status; i < 3; i++) { wait(&status); printf("%d ", WEXITSTATUS(status)); }
    printf("\n");
    expect(wait(0) == -1 && errno == ECHILD, "wait without children");
    char *arguments[] = {"sh", "-c", "sleep 0.02; exit 5", 0};
    pid_t child;
    int status;
    posix_spawn(&child, "/bin/sh", 0, 0, arguments, environ);
    expect(waitpid(child, &status, 0) == child && WEXITSTATUS(status) == 5, "posix_spawn");
    siginfo_t info;
    if ((child = fork()) == 0) { sleep_ms(10); _exit(7); }
    expect(waitid(P_PID, child, &info, WEXITED) == 0 && info.si_status == 7, "waitid");
    expect(system("exit 3") >> 8 == 3, "system");
    if ((child = fork()) == 0) pause();
    sleep_ms(5);
    kill(child, SIGTERM);
    expect(waitpid(child, &status, 0) == child && WTERMSIG(status) == SIGTERM, "child killed by SIGTERM");
}

static void *interrupt(void *thread) { sleep_ms(20); pthread_kill(*(pthread_t *)thread, SIGUSR1); return 0; }
static void signals(void) {
    pthread_t self = pthread_self(), thread;
    install_handler(SIGUSR1, 0);
    pthread_create(&thread, 0, interrupt, &self);
    struct timespec timeout = {5, 0};
    expect(nanosleep(&timeout, &timeout) == -1 && errno == EINTR && caught == SIGUSR1, "interrupted nanosleep");
    pthread_join(thread, 0);
    // An interrupted wait reports its remaining time, with which the loop restarts it.
    timeout = (struct timespec){0, 70000000};
    pthread_create(&thread, 0, interrupt, &self);
    long wait_start = now(CLOCK_MONOTONIC);
    while (nanosleep(&timeout, &timeout));
    expect(took(wait_start, 70), "remaining time of nanosleep");
    pthread_join(thread, 0);
    struct timeval remaining = {0, 70000};
    pthread_create(&thread, 0, interrupt, &self);
    wait_start = now(CLOCK_MONOTONIC);
    while (select(0, 0, 0, 0, &remaining));
    expect(took(wait_start, 70) && remaining.tv_usec == 0, "remaining time of select");
    pthread_join(thread, 0);
    int fds[2];
    char byte;
    pipe(fds);
    pthread_create(&thread, 0, interrupt, &self);
    expect(read(fds[0], &byte, 1) == -1 && errno == EINTR, "interrupted read");
    pthread_join(thread, 0);
    install_handler(SIGALRM, SA_RESTART);
    struct itimerval time = {{0, 0}, {0, 20000}};
    setitimer(ITIMER_REAL, &time, 0);
    if (fork() == 0) { sleep_ms(60); write(fds[1], "x", 1); _exit(0); }
    expect(read(fds[0], &byte, 1) == 1 && caught == SIGALRM, "read restarted by SA_RESTART");
    wait(0);
    // The tracer interrupts these calls itself. On aarch64, that overwrites their first argument.
    char word[2];
    socketpair(AF_UNIX, SOCK_STREAM, 0, fds);
    pid_t child = fork();
    if (child == 0) { sleep_ms(40); write(fds[1], "ab", 2); sleep_ms(40); _exit(0); }
    setitimer(ITIMER_REAL, &time, 0);
    expect(recv(fds[0], word, 2, MSG_WAITALL) == 2, "recv restarted by SA_RESTART");
    setitimer(ITIMER_REAL, &time, 0);
    expect(waitpid(child, 0, 0) == child, "waitpid restarted by SA_RESTART");
    sigset_t set, old;
    sigemptyset(&set);
    sigaddset(&set, SIGALRM);
    sigprocmask(SIG_BLOCK, &set, &old);
    alarm(1);
    caught = 0;
    int signal = 0;
    long start = now(CLOCK_MONOTONIC);
    expect(sigwait(&set, &signal) == 0 && signal == SIGALRM && took(start, 1000), "sigwait");
    timeout = (struct timespec){0, 20000000};
    expect(sigtimedwait(&set, 0, &timeout) == -1 && errno == EAGAIN, "sigtimedwait");
    setitimer(ITIMER_REAL, &time, 0);
    expect(sigsuspend(&old) == -1 && errno == EINTR && caught == SIGALRM, "sigsuspend");
    sigprocmask(SIG_SETMASK, &old, 0);
    timer_t timer;
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGUSR1};
    timer_create(CLOCK_MONOTONIC, &event, &timer);
    struct itimerspec setting = {{0, 10000000}, {0, 10000000}};
    timer_settime(timer, 0, &setting, 0);
    for (int i = 0; i < 3; i++) { caught = 0; pause(); expect(caught == SIGUSR1, "POSIX timer signal"); }
    timer_delete(timer);
}

static int large_pipe[2];
static void *drain(void *unused) {
    static char bytes[4096];
    sleep_ms(10);
    long total = 0, count;
    while ((count = read(large_pipe[0], bytes, sizeof bytes)) > 0) total += count;
    printf("%ld bytes\n", total);
    return unused;
}
static void pipes(void) {
    static char bytes[1000000];
    pthread_t thread;
    pipe(large_pipe);
    pthread_create(&thread, 0, drain, 0);
    expect(write(large_pipe[1], bytes, sizeof bytes) == sizeof bytes, "large pipe write");
    for (int i = 0; i < 1000; i++) write(large_pipe[1], bytes, 1000);
    close(large_pipe[1]);
    pthread_join(thread, 0);
    int pair[2];
    char byte = 0;
    socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
    if (fork() == 0) { sleep_ms(10); send(pair[1], "y", 1, 0); _exit(0); }
    expect(recv(pair[0], &byte, 1, 0) == 1 && byte == 'y', "blocking recv");
    wait(0);
}

static void locks(void) {
    char path[] = "/tmp/swelkie-lock-XXXXXX";
    int file = mkstemp(path);
    flock(file, LOCK_EX);
    if (fork() == 0) {
        int other = open(path, O_RDWR);
        flock(other, LOCK_EX);
        printf("second\n");
        exit(0);
    }
    sleep_ms(30);
    printf("first\n");
    fflush(stdout);
    flock(file, LOCK_UN);
    wait(0);
    unlink(path);
}

static unsigned long read_cycle_counter(void) {
#ifdef __aarch64__
    unsigned long count;
    __asm__ volatile("isb; mrs %0, cntvct_el0" : "=r"(count));
    return count;
#else
    unsigned core;
    unsigned long count = __builtin_ia32_rdtsc();
    expect(__builtin_ia32_rdtscp(&core) > count, "rdtscp is behind rdtsc");
    return count;
#endif
}

static void clocks(void) {
    long last = now(CLOCK_MONOTONIC);
    for (int i = 0; i < 1000; i++) {
        long time = now(CLOCK_MONOTONIC);
        if (time <= last) { report("two clock reads returned the same time"); break; }
        last = time;
    }
    for (long start = last; now(CLOCK_MONOTONIC) < start + 20000000;);
    time_t seconds = time(0);
    struct timeval wall_time;
    gettimeofday(&wall_time, 0);
    expect(wall_time.tv_sec - seconds <= 1 && seconds > 1600000000, "time and gettimeofday disagree");
    // ARM's counter may tick as rarely as once per microsecond.
    unsigned long first_count = read_cycle_counter();
    sleep_ms(1);
    expect(read_cycle_counter() > first_count, "the cycle counter did not advance");
    unsigned long random[4] = {0};
    getrandom(random, 16, 0);
    int file = open("/dev/urandom", O_RDONLY);
    expect(read(file, random + 2, 16) == 16 && random[0] != random[2], "getrandom and /dev/urandom");
}

static volatile int flag, fds[2];
static void *set_flag(void *unused) { sleep_ms(20); flag = 1; return unused; }
static void *read_then_pause(void *unused) { char byte; flag = 1; read(fds[0], &byte, 1); flag = 2; pause(); flag = 3; return unused; }
static void spinning(void) {
    pthread_t thread;
    pthread_create(&thread, 0, set_flag, 0);
    while (!flag) sched_yield();
    pthread_join(thread, 0);
    // Wake a blocked thread with a pipe write, and then a signal, while this thread spins.
    flag = 0;
    pipe((int *)fds);
    install_handler(SIGUSR1, 0);
    pthread_create(&thread, 0, read_then_pause, 0);
    while (flag < 1) sched_yield();
    write(fds[1], "x", 1);
    while (flag < 2) sched_yield();
    while (flag < 3) { pthread_kill(thread, SIGUSR1); sched_yield(); }
    pthread_join(thread, 0);
    // Calibrate a loop by doubling its length until it takes a microsecond, as .NET does.
    long start;
    int iterations = 8;
    do {
        start = now(CLOCK_MONOTONIC);
        for (volatile int i = 0; i < iterations; i++);
        iterations *= 2;
    } while (now(CLOCK_MONOTONIC) - start < 1001 && iterations < 1 << 28);
    expect(iterations < 1 << 24, "the calibration loop took no time");
}

static void *run_program(void *path) { execl(path, path, "last", (char *)0); return 0; }
static void *outlive_leader(void *path) {
    sleep_ms(20);
    pthread_t thread;
    pthread_create(&thread, 0, run_program, path);
    pause();
    return 0;
}

static void sockets(void) {
    int fds[2];
    char byte;
    socketpair(AF_UNIX, SOCK_STREAM, 0, fds);
    setsockopt(fds[0], SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, 10000}, sizeof(struct timeval));
    expect(read(fds[0], &byte, 1) < 0 && errno == EAGAIN, "SO_RCVTIMEO timeout");
}

static void instructions(void) {
    sigset_t all, before;
    install_handler(SIGSEGV, 0);
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
#ifdef __aarch64__
    __asm__ volatile("mrs x0, cntvct_el0; mrs x0, cntfrq_el0" ::: "x0");
#else
    __asm__ volatile("rdtsc; xor %%eax, %%eax; cpuid" ::: "eax", "ebx", "ecx", "edx");
#endif
    sigprocmask(SIG_SETMASK, &before, &all);
    expect(sigismember(&all, SIGSEGV), "SIGSEGV is no longer blocked");
    expect(signal(SIGSEGV, SIG_DFL) == record_signal, "the SIGSEGV handler was reset");
}

// Replaces stdin with a readable pipe, by means of the given call. The original stdin is empty.
static int replace_stdin(const char *call) {
    int fds[2];
    pipe(fds);
    write(fds[1], "x", 1);
    if (!strcmp(call, "dup2")) dup2(fds[0], 0);
    if (!strcmp(call, "dup3")) dup3(fds[0], 0, 0);
    if (!strcmp(call, "close")) close(0), dup(fds[0]);
    if (!strcmp(call, "close_range") && syscall(SYS_close_range, 0, 0, 0) == 0) dup(fds[0]);
    return poll(&(struct pollfd){0, POLLIN}, 1, 1000) != 1;
}

static void replaced_stdin(void) {
    char *calls[] = {"dup2", "dup3", "close", "close_range"};
    for (unsigned i = 0; i < sizeof calls / sizeof *calls; i++) {
        pid_t child;
        int status;
        posix_spawn(&child, "/proc/self/exe", 0, 0, (char *[]){"calls", "replace", calls[i], 0}, environ);
        waitpid(child, &status, 0);
        expect(status == 0, calls[i]);
    }
}

static void stale_events(void) {
    int fds[2];
    pipe(fds);
    struct pollfd entries[] = {{fds[0], POLLIN, 0}, {fds[0], POLLIN, POLLIN}};
    expect(poll(entries, 2, 1) == 0 && !entries[1].revents, "a timeout did not clear revents");
}

int main(int count, char **arguments) {
    if (count > 2) return replace_stdin(arguments[2]);
    if (count > 1) { printf("exec from a non-leader thread\n"); return 9; }
    struct { const char *name; void (*run)(void); } cases[] = {
        {"sleeping", sleeping}, {"polling", polling}, {"descriptors", descriptors}, {"conditions", conditions},
        {"mutexes", mutexes}, {"children", children}, {"signals", signals}, {"pipes", pipes}, {"locks", locks},
        {"clocks", clocks}, {"spinning", spinning}, {"sockets", sockets}, {"instructions", instructions},
        {"replaced stdin", replaced_stdin}, {"stale events", stale_events},
    };
    for (unsigned i = 0; i < sizeof cases / sizeof *cases; i++) {
        name = cases[i].name;
        report("start");
        cases[i].run();
        fflush(stdout);
    }
    // The thread group leader exits first, and then another thread calls execve.
    pthread_t thread;
    pthread_create(&thread, 0, outlive_leader, arguments[0]);
    pthread_exit(0);
}
