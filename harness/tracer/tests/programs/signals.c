// Facts about signals and the ends of processes.
#include "check.h"
#include <sys/select.h>
#include <sys/signalfd.h>

static volatile sig_atomic_t handled;
static volatile pid_t handling_thread;

static void handle(int signal) {
    handled++;
    handling_thread = gettid();
}

static void catch(int signal) {
    sigaction(signal, &(struct sigaction){.sa_handler = handle}, NULL);
}

// Makes a child send SIGUSR1 once this process is probably waiting. The child stays alive.
static void signal_later(void) {
    int lifeline[2];
    pipe(lifeline);
    if (fork() == 0) {
        close(lifeline[1]);
        sleep_ms(20);
        kill(getppid(), SIGUSR1);
        _exit(read(lifeline[0], &(char){0}, 1));
    }
}

static bool ends_child_through_pidfd(int signal) {
    pid_t child = fork();
    if (child == 0) {
        pause();
    }
    int pidfd = syscall(SYS_pidfd_open, child, 0);
    sleep_ms(10);
    syscall(SYS_pidfd_send_signal, pidfd, signal, NULL, 0);
    return poll(&(struct pollfd){pidfd, POLLIN}, 1, PATIENCE) == 1 && status_of(child) == signal;
}

static bool pidfd_delivers_sigkill(void) {
    return ends_child_through_pidfd(SIGKILL);
}

static bool pidfd_delivers_sigterm(void) {
    return ends_child_through_pidfd(SIGTERM);
}

static bool signal_wakes_epoll_on_signalfd(void) {
    block(SIGUSR1);
    sigset_t set = set_of(SIGUSR1);
    int epoll = epoll_create1(0);
    struct epoll_event event = {EPOLLIN};
    epoll_ctl(epoll, EPOLL_CTL_ADD, signalfd(-1, &set, 0), &event);
    signal_later();
    return epoll_wait(epoll, &event, 1, PATIENCE) == 1;
}

static bool signal_wakes_read_of_signalfd(void) {
    block(SIGUSR1);
    sigset_t set = set_of(SIGUSR1);
    signal_later();
    struct signalfd_siginfo info;
    return read(signalfd(-1, &set, 0), &info, sizeof info) > 0 && info.ssi_signo == SIGUSR1;
}

static bool masks_of_waits_unblock_signals(void) {
    catch(SIGUSR1);
    block(SIGUSR1);
    sigset_t none;
    sigemptyset(&none);
    struct timespec timeout = {PATIENCE / 1000};

    signal_later();
    ppoll(NULL, 0, &timeout, &none);
    signal_later();
    epoll_pwait(epoll_create1(0), &(struct epoll_event){0}, 1, PATIENCE, &none);
    // This signal is pending before the wait starts.
    raise(SIGUSR1);
    pselect(0, NULL, NULL, NULL, &timeout, &none);
    return handled == 3;
}

static bool mask_of_wait_blocks_signal(void) {
    catch(SIGUSR1);
    block(SIGUSR1);
    sigset_t set = set_of(SIGUSR1);
    raise(SIGUSR1);
    return ppoll(NULL, 0, &(struct timespec){0, 20000000}, &set) == 0 && handled == 0;
}

static bool sigtimedwait_without_timeout_sees_pending_signal(void) {
    block(SIGUSR1);
    sigset_t set = set_of(SIGUSR1);
    struct timespec no_time = {0};
    bool was_empty = sigtimedwait(&set, NULL, &no_time) == -1 && errno == EAGAIN;
    raise(SIGUSR1);
    return was_empty && sigtimedwait(&set, NULL, &no_time) == SIGUSR1;
}

static bool sigwait_takes_signal_that_is_ignored_by_default(void) {
    block(SIGCHLD);
    sigset_t set = set_of(SIGCHLD);
    if (fork() == 0) {
        sleep_ms(10);
        _exit(0);
    }
    return sigtimedwait(&set, NULL, &(struct timespec){PATIENCE / 1000}) == SIGCHLD;
}

static volatile bool has_created_thread;

static void *signal_own_process(void *unused) {
    // The main thread blocks all signals while it is in `pthread_create`.
    do {
        sleep_ms(20);
    } while (!has_created_thread);
    kill(getpid(), SIGUSR1);
    return NULL;
}

static bool main_thread_gets_signal_for_process(void) {
    catch(SIGUSR1);
    pthread_t thread;
    pthread_create(&thread, NULL, signal_own_process, NULL);
    has_created_thread = true;
    pthread_join(thread, NULL);
    // On a busy machine, the thread may exit before the main thread runs.
    while (!handled) {
        sleep_ms(1);
    }
    return handling_thread == getpid();
}

static bool signal_interrupts_absolute_sleep(void) {
    catch(SIGALRM);
    struct timespec end;
    clock_gettime(CLOCK_MONOTONIC, &end);
    end.tv_sec += PATIENCE / 1000;
    ualarm(20000, 20000);
    return clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL) == EINTR;
}

static bool parent_learns_that_child_continues(void) {
    pid_t child = fork();
    if (child == 0) {
        raise(SIGSTOP);
        pause();
    }
    waitpid(child, NULL, WUNTRACED);
    block(SIGCHLD);
    kill(child, SIGCONT);

    sigset_t set = set_of(SIGCHLD);
    bool was_told = sigtimedwait(&set, NULL, &(struct timespec){PATIENCE / 1000}) == SIGCHLD;
    kill(child, SIGKILL);
    return was_told;
}

static void *read_byte(void *fd) {
    return (void *)read(*(int *)fd, &(char){0}, 1);
}

static void *wait_for_reader(void *fd) {
    pid_t child = fork();
    if (child == 0) {
        _exit(read_byte(fd) != (void *)1);
    }
    return (void *)(intptr_t)(status_of(child) == 0);
}

// At the stop, one thread is in a read, one waits for a child, and one may not have run yet.
static bool parent_learns_that_child_with_threads_stops(void) {
    int ends[2];
    pipe(ends);
    block(SIGCHLD);
    pid_t child = fork();
    if (child == 0) {
        pthread_t threads[3];
        pthread_create(&threads[0], NULL, read_byte, ends);
        pthread_create(&threads[1], NULL, wait_for_reader, ends);
        sleep_ms(10);
        pthread_create(&threads[2], NULL, read_byte, ends);
        raise(SIGSTOP);

        int failures = 0;
        for (int index = 0; index < 3; index++) {
            void *result;
            pthread_join(threads[index], &result);
            failures += result != (void *)1;
        }
        _exit(failures);
    }

    sigset_t set = set_of(SIGCHLD);
    bool was_told = sigtimedwait(&set, NULL, &(struct timespec){PATIENCE / 1000}) == SIGCHLD;
    int status = 0;
    waitpid(child, &status, WUNTRACED | WNOHANG);
    write(ends[1], "abc", 3);
    kill(child, SIGCONT);
    return was_told && WIFSTOPPED(status) && status_of(child) == 0;
}

static bool pipe_signals_its_owner(void) {
    block(SIGIO);
    int ends[2];
    pipe(ends);
    fcntl(ends[0], F_SETOWN, getpid());
    fcntl(ends[0], F_SETFL, O_ASYNC);
    pid_t child = fork();
    if (child == 0) {
        sleep_ms(10);
        write(ends[1], "", 1);
        pause();
    }

    sigset_t set = set_of(SIGIO);
    bool was_told = sigtimedwait(&set, NULL, &(struct timespec){PATIENCE / 1000}) == SIGIO;
    kill(child, SIGKILL);
    return was_told;
}

static bool waitid_needs_no_result_buffer(void) {
    pid_t child = fork();
    if (child == 0) {
        sleep_ms(10);
        _exit(0);
    }
    return syscall(SYS_waitid, P_PID, child, NULL, WEXITED, NULL) == 0;
}

static bool death_of_owner_releases_robust_mutex(void) {
    pthread_mutex_t *mutex = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
    pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
    pthread_mutex_init(mutex, &attributes);

    int locked[2];
    pipe(locked);
    if (fork() == 0) {
        pthread_mutex_lock(mutex);
        write(locked[1], "", 1);
        sleep_ms(20);
        _exit(0);
    }
    read(locked[0], &(char){0}, 1);
    return pthread_mutex_lock(mutex) == EOWNERDEAD;
}

static bool unknown_call_is_not_implemented(void) {
    return syscall(1000) == -1 && errno == ENOSYS;
}

int main(void) {
    CHECK(pidfd_delivers_sigkill);
    CHECK(pidfd_delivers_sigterm);
    CHECK(signal_wakes_epoll_on_signalfd);
    CHECK(signal_wakes_read_of_signalfd);
    CHECK(masks_of_waits_unblock_signals);
    CHECK(mask_of_wait_blocks_signal);
    CHECK(sigtimedwait_without_timeout_sees_pending_signal);
    CHECK(sigwait_takes_signal_that_is_ignored_by_default);
    CHECK(main_thread_gets_signal_for_process);
    CHECK(signal_interrupts_absolute_sleep);
    CHECK(parent_learns_that_child_continues);
    CHECK(parent_learns_that_child_with_threads_stops);
    CHECK(pipe_signals_its_owner);
    CHECK(waitid_needs_no_result_buffer);
    CHECK(death_of_owner_releases_robust_mutex);
    CHECK(unknown_call_is_not_implemented);
}
