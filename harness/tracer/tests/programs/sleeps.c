// Prints how many microseconds each sleep of a series lasts. The output is exact only in virtual time.
#include "check.h"

// A thread that printed its results would no longer count as one that only polls.
static char results[4096];
#define RECORD(...) sprintf(results + strlen(results), __VA_ARGS__)

static int64_t nanos(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000000 + now.tv_nsec;
}

static void plain(long duration) {
    syscall(SYS_nanosleep, &(struct timespec){0, duration}, NULL);
}

static void relative(long duration) {
    clock_nanosleep(CLOCK_REALTIME, 0, &(struct timespec){0, duration}, NULL);
}

static void absolute(long duration) {
    int64_t end = nanos() + duration;
    struct timespec time = {end / 1000000000, end % 1000000000};
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &time, NULL);
}

static void then_poll(long duration) {
    plain(duration);
    poll(NULL, 0, 0);
}

static void measure(const char *name, void (*sleep)(long), long micros) {
    // Start a new series, and leave the program no reason to yield in the middle of it.
    sleep_ms(10);

    RECORD("%s:", name);
    for (int i = 0; i < 10; i++) {
        int64_t start = nanos();
        sleep(micros * 1000);
        // Leave out the timer slack of 50 µs, and the microsecond that reading the clock takes.
        RECORD(" %ld", (nanos() - start - 51000) / 1000);
    }
    RECORD("\n");
}

static void ignore(int signal) {}

// Interrupts a short sleep after the time that it asked for, but before it would have ended.
static void interrupt_late_sleep(void) {
    signal(SIGALRM, ignore);
    sigset_t alarm = set_of(SIGALRM);
    pthread_sigmask(SIG_UNBLOCK, &alarm, NULL);
    ualarm(3000, 0);

    struct timespec remaining = {1};
    while (nanosleep(&(struct timespec){0, 20000}, &remaining) == 0) {
    }
    RECORD("remaining after a signal: %ld\n", remaining.tv_sec * 1000000000 + remaining.tv_nsec);
}

static void poller(void) {
    sleep_ms(200);
    measure("nanosleep", plain, 20);
    measure("relative clock_nanosleep", relative, 20);
    measure("longest short sleep", plain, 99);
    measure("shortest exact sleep", plain, 100);
    measure("one millisecond", plain, 1000);
    measure("absolute clock_nanosleep", absolute, 20);
    measure("with other calls", then_poll, 20);
    interrupt_late_sleep();
}

static void young(void) {
    measure("young thread", plain, 20);
}

static void reader(void) {
    read(open("/dev/null", O_RDONLY), &(char){0}, 1);
    sleep_ms(200);
    measure("after a read", plain, 20);
}

static void writer(void) {
    write(open("/dev/null", O_WRONLY), "x", 1);
    sleep_ms(200);
    measure("after a write", plain, 20);
}

static void handler(void) {
    sleep_ms(200);
    measure("created after output", plain, 20);
}

static void *call(void *function) {
    ((void (*)(void))function)();
    return NULL;
}

static void run_in_thread(void (*function)(void)) {
    pthread_t thread;
    pthread_create(&thread, NULL, call, function);
    pthread_join(thread, NULL);
}

static void print_results(void) {
    dprintf(STDOUT_FILENO, "%s", results);
    results[0] = 0;
}

int main(void) {
    block(SIGALRM);
    run_in_thread(poller);
    run_in_thread(young);
    run_in_thread(reader);
    run_in_thread(writer);
    print_results();

    run_in_thread(handler);
    print_results();
}
