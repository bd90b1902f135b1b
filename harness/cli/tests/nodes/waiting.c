// An echo node that waits in an unusual way before its second reply. The argument selects the way.
#define _GNU_SOURCE
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/sem.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define MODE(name) (strcmp(mode, name) == 0)

static const char *mode;
static volatile sig_atomic_t released;
static int channel[2];

static void on_alarm(int signal) { released = 1; }

static void *write_after_delay(void *unused) {
    usleep(5000);
    write(channel[1], "", 1);
    return unused;
}

static void *release(void *unused) {
    released = 1;
    return unused;
}

static void *release_on_input(void *unused) {
    char byte;
    released = read(channel[0], &byte, 1);
    return unused;
}

static void *spawn_forever(void *unused) {
    for (;;) {
        if (vfork() == 0) _exit(usleep(3000));
        wait(NULL);
    }
}

// Takes a spin lock again and again. It is contended only if the explorer suspends its holder.
static void *contend(void *unused) {
    static int lock;
    const long step = MODE("counting-lock");
    for (;; usleep(1000)) {
        for (volatile long spins = 0; __atomic_exchange_n(&lock, 1, __ATOMIC_SEQ_CST);) spins += step;
#pragma GCC unroll 1000
        for (int work = 0; work < 1000; work++) released = 0;
        __atomic_store_n(&lock, 0, __ATOMIC_SEQ_CST);
    }
}

// Sets `released` after a delay, from a thread that is blocked on a descriptor.
static void release_later(void) {
    pthread_t thread;
    released = 0;
    pipe(channel);
    pthread_create(&thread, 0, release_on_input, 0);
    pthread_create(&thread, 0, write_after_delay, 0);
}

static void read_cycle_counter(void) {
#ifdef __aarch64__
    asm volatile("mrs x0, cntvct_el0" : : : "x0");
#else
    asm volatile("rdtsc" : : : "rax", "rdx");
#endif
}

static void wait_unusually(void) {
    if MODE("counter") for (release_later(); !released;) read_cycle_counter();
    if MODE("syscall") for (release_later(); !released;) getrusage(RUSAGE_SELF, &(struct rusage){});
    if MODE("stat") {
        // Only a node that has changed a file has its queries intercepted.
        mkdir("changed", 0700);
        for (release_later(); !released;) stat("changed", &(struct stat){});
    }
    if MODE("alarm") for (signal(SIGALRM, on_alarm), alarm(3); !released;) {}
    if MODE("exchange") {
        // On an aarch64 CPU without LSE, each iteration has a load-exclusive and a store-exclusive.
        for (release_later(); !__atomic_exchange_n(&released, 0, __ATOMIC_SEQ_CST);) {}
    }
    if MODE("semaphore") {
        // The watchdog's interruption makes `semop` fail with EINTR, which the program must not see.
        int id = semget(IPC_PRIVATE, 1, 0600);
        if (fork() == 0) _exit(usleep(2000) || semop(id, &(struct sembuf){0, 1, 0}, 1));
        if (semop(id, &(struct sembuf){0, -1, 0}, 1) != 0) _exit(1);
        semctl(id, 0, IPC_RMID);
    }
    if MODE("counting") {
        for (int round = 0; round < 20; round++) {
            release_later();
            for (volatile long spins = 0; !released;) spins++;
        }
    }
    if (MODE("polling") || MODE("computing")) {
        // On a machine of any speed, only a preemption lets the other thread end the first loop.
        for (int round = 0; round < 6; round++) {
            released = 0;
            pthread_create(&(pthread_t){0}, 0, release, 0);
            for (volatile long steps = 0; !released;) steps++;
            if MODE("computing") for (volatile long steps = 0; steps < 200000000; steps++) {}
        }
    }
    if (MODE("spin-lock") || MODE("counting-lock")) {
        for (int count = 0; count < 2; count++) pthread_create(&(pthread_t){0}, 0, contend, 0);
    }
    if MODE("backoff") {
        for (release_later(); !released; sched_yield())
            for (volatile long spins = 0; spins < 100000000; spins++) {}
    }
    if MODE("ioctl") for (int unread = 0; !unread;) ioctl(STDIN_FILENO, FIONREAD, &unread);
    if MODE("remaining") {
        // Each wait ends after about 5 ms, and Linux subtracts that time from the timeout.
        pthread_t thread;
        pipe(channel);
        pthread_create(&thread, 0, write_after_delay, 0);
        struct pollfd entry = {channel[0], POLLIN, 0};
        struct timespec spec = {0, 100000000};
        if (syscall(SYS_ppoll, &entry, 1, &spec, 0, 8) != 1 || entry.revents != POLLIN) _exit(1);
        if (spec.tv_nsec / 1000000 != 94) _exit(2);
        pipe(channel);
        pthread_create(&thread, 0, write_after_delay, 0);
        fd_set set = {0};
        FD_SET(channel[0], &set);
        struct timeval value = {0, 100000};
        if (select(channel[0] + 1, &set, 0, 0, &value) != 1 || value.tv_usec / 1000 != 94) _exit(3);
    }
    if MODE("fifo") {
        mkfifo("fifo", 0600);
        open("fifo", O_RDONLY);
    }
    if MODE("stop") raise(SIGSTOP);
    if MODE("stop-child") {
        pid_t child = fork();
        if (child == 0) _exit(raise(SIGSTOP));
        int status;
        waitpid(child, &status, WUNTRACED);
        if (!WIFSTOPPED(status)) _exit(1);
        kill(child, SIGCONT);
        waitpid(child, &status, 0);
    }
    if MODE("stop-spawner") {
        pid_t child = fork();
        if (child == 0) {
            pthread_create(&(pthread_t){0}, 0, spawn_forever, 0);
            for (;;) usleep(7000);
        }
        for (int round = 0; round < 5; round++) {
            usleep(10000);
            kill(child, SIGSTOP);
            waitpid(child, NULL, WUNTRACED);
            kill(child, SIGCONT);
        }
        kill(child, SIGKILL);
    }
    if MODE("no-newline") for (;;) write(STDOUT_FILENO, ".", 1);
    if MODE("second-cpu") {
        cpu_set_t cpus;
        sched_getaffinity(0, sizeof cpus, &cpus);
        if (CPU_COUNT(&cpus) < 2) pause();
    }
}

static void print_field(const char *format, const char *line, const char *prefix) {
    const char *value = strstr(line, prefix);
    if (!value) return;
    value += strlen(prefix);
    printf(format, (int)strcspn(value, "\",}"), value);
}

int main(int count, char **arguments) {
    char line[4096];
    mode = arguments[1];
    for (int index = 0; fgets(line, sizeof line, stdin); index++) {
        if (index == 2) wait_unusually();
        print_field("{\"src\":\"%.*s\"", line, "\"dest\":\"");
        print_field(",\"dest\":\"%.*s\"", line, "\"src\":\"");
        print_field(",\"body\":{\"type\":\"%.*s_ok\"", line, "\"type\":\"");
        print_field(",\"in_reply_to\":%.*s", line, "\"msg_id\":");
        print_field(",\"echo\":\"%.*s\"", line, "\"echo\":\"");
        puts("}}");
        fflush(stdout);
    }
}
