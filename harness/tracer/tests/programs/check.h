// Support for programs that check facts about Linux. Each fact must also hold on a busy machine.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

// The timeout of a wait that should end at once, in milliseconds.
#define PATIENCE 20000

// Runs a check in a process of its own, and prints its name if it fails.
#define CHECK(check) run_check(#check, check)

static void run_check(const char *name, bool (*check)(void)) {
    pid_t child = fork();
    if (child == 0) {
        _exit(!check());
    }
    int status;
    waitpid(child, &status, 0);
    if (status != 0) {
        dprintf(STDOUT_FILENO, "%s\n", name);
    }
}

static void sleep_ms(int millis) {
    usleep(millis * 1000);
}

static int64_t millis_on(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static int status_of(pid_t child) {
    int status = -1;
    waitpid(child, &status, 0);
    return status;
}

static sigset_t set_of(int signal) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, signal);
    return set;
}

static void block(int signal) {
    sigset_t set = set_of(signal);
    sigprocmask(SIG_BLOCK, &set, NULL);
}
