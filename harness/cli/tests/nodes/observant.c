// An echo node that logs things which real time could influence. The argument selects what it does
// before each reply, or at the end of its input.
#define _GNU_SOURCE
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define MODE(name) (strcmp(mode, name) == 0)

static const char *mode;
static volatile int released;
static char buffer[1100000];

static void compute(long steps) {
    while (steps--) asm volatile("" : "+r"(steps));
}

static void note(const char *name, long value) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    fprintf(stderr, "%s %ld at %ld\n", name, value, now.tv_nsec);
}

static void *release(void *unused) {
    for (released = 1;;) pause();
}

static void *compute_forever(void *unused) {
    for (;;) compute(1L << 60);
}

static void *save(void *unused) {
    usleep(20000);
    for (int part = 1; part <= 5000; part++) dprintf(STDERR_FILENO, "saved %d\n", part);
    if MODE("save-and-wait") pause();
    _exit(0);
}

// Makes the watchdog find a spin loop, after which it inspects the thread at every tick.
static void spin_once(void) {
    if (!released) pthread_create(&(pthread_t){0}, 0, release, 0);
    while (!released) {}
}

static void send_to_n0(int count, int width) {
    while (count--) printf("{\"src\":\"n0\",\"dest\":\"n0\",\"body\":{\"type\":\"%0*d\"}}\n", width, 0);
    fflush(stdout);
}

// Runs in the first process of a group, which is the last to die.
static void lead_group(void) {
    // An exit with a watch sleeps in the kernel for some milliseconds.
    inotify_add_watch(inotify_init(), ".", IN_DELETE_SELF);
    if MODE("own-group") {
        pthread_create(&(pthread_t){0}, 0, release, 0);
        usleep(1000);
        kill(0, SIGKILL);
    }
    // The exit of process 1 of a namespace waits until the other processes have been collected.
    if (MODE("namespace") && unshare(CLONE_NEWUSER | CLONE_NEWPID) == 0 && fork() == 0) {
        if (fork() == 0) setsid();
    }
}

static void kill_group(void) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGCHLD);
    sigprocmask(SIG_BLOCK, &set, 0);

    pid_t group = 0;
    for (int count = 0; count < 3; count++) {
        pid_t child = fork();
        if (child == 0 && group == 0) lead_group();
        if (child == 0) pause();
        if (group == 0) group = child;
        setpgid(child, group);
    }
    usleep(1000);
    if (!MODE("own-group")) kill(-group, SIGKILL);

    siginfo_t info;
    sigwaitinfo(&set, &info);
    while (wait(0) > 0) {}
    note("first", info.si_pid - group);
}

static void work(void) {
    if MODE("capacity") for (int fd = 0; fd < 3; fd++) note("capacity", fcntl(fd, F_GETPIPE_SZ));
    if MODE("fanout") send_to_n0(25, 1), compute(1000000);
    if MODE("backlog") send_to_n0(5, 30000), usleep(10000);
    if (MODE("large") && !released++) {
        memset(buffer, 'x', sizeof buffer);
        fcntl(STDERR_FILENO, F_SETFL, O_NONBLOCK);
        note("\nwritten", write(STDERR_FILENO, buffer, sizeof buffer));
    }
    if (MODE("sendfile") && !released++) {
        int file = memfd_create("log", 0);
        write(file, memset(buffer, 'x', 100000), 100000);
        note("\nsent", sendfile(STDERR_FILENO, file, &(off_t){0}, 100000));
    }
    if MODE("poll") {
        spin_once();
        int failures = 0;
        for (int count = 0; count < 100; count++) failures += poll(0, 0, 0) < 0;
        note("failures", failures);
    }
    if (MODE("clock") && !released) {
        spin_once();
        for (time_t start = time(0); time(0) == start;) compute(10);
    }
    if (MODE("group") || MODE("own-group") || MODE("namespace")) {
        for (int count = 0; count < 3; count++) kill_group();
    }
    if (MODE("abandoned") && !released++ && fork() == 0) {
        pthread_create(&(pthread_t){0}, 0, compute_forever, 0);
        _exit(usleep(1000));
    }
}

static ssize_t read_input(void *unused, char *target, size_t length) {
    if MODE("backlog") compute(1000000);
    ssize_t result = read(STDIN_FILENO, target, length);
    if (MODE("silent-no-exit") && result == 0) compute_forever(0);
    note("read", result);
    return result;
}

static void print_field(const char *format, const char *line, const char *prefix) {
    const char *value = strstr(line, prefix);
    if (!value) return;
    value += strlen(prefix);
    printf(format, (int)strcspn(value, "\",}"), value);
}

int main(int count, char **arguments) {
    static char line[40000], input_buffer[50000];
    mode = arguments[1];
    FILE *input = fopencookie(0, "r", (cookie_io_functions_t){read_input});
    setvbuf(input, input_buffer, _IOFBF, sizeof input_buffer);

    if MODE("assert-early") fputs("{\"assert\":\"always\",\"ok\":true,\"name\":\"start\"}\n", stderr);
    while (fgets(line, sizeof line, input)) {
        if (!strstr(line, "\"msg_id\":")) continue;
        if (strstr(line, "\"echo\":")) work();
        print_field("{\"src\":\"%.*s\"", line, "\"dest\":\"");
        print_field(",\"dest\":\"%.*s\"", line, "\"src\":\"");
        print_field(",\"body\":{\"type\":\"%.*s_ok\"", line, "\"type\":\"");
        print_field(",\"in_reply_to\":%.*s", line, "\"msg_id\":");
        print_field(",\"echo\":\"%.*s\"", line, "\"echo\":\"");
        puts("}}");
        fflush(stdout);
    }

    if MODE("slow-exit") for (int part = 1; part <= 100; part++) compute(1000000), note("saved", part);
    if MODE("no-exit") compute_forever(0);
    if MODE("save-and-wait") save(0);
    if MODE("save-in-thread") pthread_create(&(pthread_t){0}, 0, save, 0);
    if (MODE("assert") || MODE("assert-no-exit") || MODE("assert-tick")) fputs("{\"assert\":\"always\",\"ok\":true,\"name\":\"eof\"}\n", stderr);
    if MODE("assert-no-exit") compute_forever(0);
    if (MODE("reread") || MODE("save-in-thread") || MODE("assert") || MODE("assert-early")) for (;;) read_input(0, line, 1);
    // Waits until 190 ms after the end of its input, and is in the middle of a tick at 200 ms.
    if MODE("assert-tick") for (;;) {
        usleep(190000);
        for (int part = 1; part <= 400; part++) dprintf(STDERR_FILENO, "tick %d\n", part);
    }
    if MODE("complain") for (;;) fputs("closed\n", stderr);
    if MODE("spin") while (!released) {}
    return 0;
}
