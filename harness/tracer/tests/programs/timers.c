// Facts about timers and clocks.
#include "check.h"
#include <semaphore.h>
#include <sys/time.h>
#include <sys/timerfd.h>

static const struct itimerspec EVERY_10_MS = {{0, 10000000}, {0, 10000000}};

static void post(union sigval value) {
    sem_post(value.sival_ptr);
}

static bool timer_starts_thread(void) {
    static sem_t fired;
    sem_init(&fired, 0, 0);
    struct sigevent event = {.sigev_notify = SIGEV_THREAD, .sigev_value.sival_ptr = &fired};
    event.sigev_notify_function = post;
    timer_t timer;
    timer_create(CLOCK_MONOTONIC, &event, &timer);
    timer_settime(timer, 0, &(struct itimerspec){.it_value = {0, 10000000}}, NULL);
    return sem_timedwait(&fired, &(struct timespec){time(NULL) + PATIENCE / 1000}) == 0;
}

static bool timer_with_pending_signal_counts_overruns(void) {
    block(SIGRTMIN);
    timer_t timer;
    timer_create(CLOCK_MONOTONIC, &(struct sigevent){.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN}, &timer);
    timer_settime(timer, 0, &EVERY_10_MS, NULL);
    sleep_ms(55);

    sigset_t set = set_of(SIGRTMIN);
    siginfo_t info;
    sigwaitinfo(&set, &info);
    return info.si_code == SI_TIMER && timer_getoverrun(timer) >= 4;
}

static int start_timerfd(void) {
    int timer = timerfd_create(CLOCK_MONOTONIC, 0);
    timerfd_settime(timer, 0, &EVERY_10_MS, NULL);
    return timer;
}

static bool timerfd_counts_every_period(void) {
    int timer = start_timerfd();
    sleep_ms(55);
    uint64_t count;
    return read(timer, &count, sizeof count) > 0 && count >= 5;
}

static bool closed_timerfd_leaves_epoll(void) {
    int timer = start_timerfd();
    int epoll = epoll_create1(0);
    struct epoll_event event = {EPOLLIN};
    epoll_ctl(epoll, EPOLL_CTL_ADD, timer, &event);
    close(timer);
    return epoll_wait(epoll, &event, 1, 30) == 0;
}

static bool closed_timerfd_takes_its_expirations_along(void) {
    int timer = start_timerfd();
    int epoll = epoll_create1(0);
    struct epoll_event event = {EPOLLIN};
    epoll_ctl(epoll, EPOLL_CTL_ADD, timer, &event);
    sleep_ms(15);
    close(timer);
    return epoll_wait(epoll, &event, 1, 0) == 0;
}

static bool only_open_timerfds_can_be_set(void) {
    int closed = dup(STDOUT_FILENO);
    close(closed);
    bool rejects_closed = timerfd_settime(closed, 0, &EVERY_10_MS, NULL) == -1 && errno == EBADF;
    return rejects_closed && timerfd_settime(STDOUT_FILENO, 0, &EVERY_10_MS, NULL) == -1 && errno == EINVAL;
}

static bool duplicate_of_timerfd_keeps_running(void) {
    int timer = start_timerfd();
    int duplicate = dup(timer);
    close(timer);
    struct itimerspec setting;
    timerfd_gettime(duplicate, &setting);
    return setting.it_interval.tv_nsec == 10000000 && poll(&(struct pollfd){duplicate, POLLIN}, 1, PATIENCE) == 1;
}

static bool alarm_survives_exec(void) {
    pid_t child = fork();
    if (child == 0) {
        ualarm(100000, 0);
        execlp("sleep", "sleep", "20", NULL);
    }
    return status_of(child) == SIGALRM;
}

static bool sleeping_uses_no_cpu_time(void) {
    // The timer's signal would end the process.
    setitimer(ITIMER_PROF, &(struct itimerval){.it_value = {0, 100000}}, NULL);
    int64_t start = millis_on(CLOCK_PROCESS_CPUTIME_ID);
    sleep_ms(200);
    return millis_on(CLOCK_PROCESS_CPUTIME_ID) - start < 100;
}

static bool polling_uses_cpu_time(void) {
    int64_t start = millis_on(CLOCK_THREAD_CPUTIME_ID);
    while (millis_on(CLOCK_THREAD_CPUTIME_ID) < start + 20) {
    }
    return true;
}

static volatile bool has_fired;

static void fire(int signal) {
    has_fired = true;
}

static bool spinning_uses_cpu_time(void) {
    signal(SIGVTALRM, fire);
    setitimer(ITIMER_VIRTUAL, &(struct itimerval){.it_value = {0, 10000}}, NULL);
    while (!has_fired) {
    }
    return true;
}

static bool some_clocks_do_not_support_sleeping(void) {
    struct timespec duration = {PATIENCE / 1000};
    clockid_t own_thread;
    pthread_getcpuclockid(pthread_self(), &own_thread);
    return syscall(SYS_clock_nanosleep, CLOCK_THREAD_CPUTIME_ID, 0, &duration, NULL) == -1 &&
           clock_nanosleep(CLOCK_MONOTONIC_RAW, 0, &duration, NULL) == EOPNOTSUPP &&
           clock_nanosleep(own_thread, 0, &duration, NULL) == EINVAL;
}

static bool invalid_times_are_rejected(void) {
    bool rejects_nanos = nanosleep(&(struct timespec){0, 1000000000}, NULL) == -1 && errno == EINVAL;
    bool rejects_clock = syscall(SYS_clock_gettime, 99, &(struct timespec){0}) == -1 && errno == EINVAL;
    return rejects_nanos && rejects_clock;
}

int main(void) {
    CHECK(timer_starts_thread);
    CHECK(timer_with_pending_signal_counts_overruns);
    CHECK(timerfd_counts_every_period);
    CHECK(closed_timerfd_leaves_epoll);
    CHECK(closed_timerfd_takes_its_expirations_along);
    CHECK(only_open_timerfds_can_be_set);
    CHECK(duplicate_of_timerfd_keeps_running);
    CHECK(alarm_survives_exec);
    CHECK(sleeping_uses_no_cpu_time);
    CHECK(polling_uses_cpu_time);
    CHECK(spinning_uses_cpu_time);
    CHECK(some_clocks_do_not_support_sleeping);
    CHECK(invalid_times_are_rejected);
}
