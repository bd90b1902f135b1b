// Facts about pipes, and about other transfers between processes.
#include "check.h"
#include <linux/futex.h>
#include <sys/msg.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/sem.h>
#include <sys/stat.h>
#include <sys/uio.h>

// More than a pipe holds.
#define LEN (300 * 1024)
static char data[LEN];

// Returns `true` if `produce` can write LEN bytes to the stdout of a child, which is a pipe.
static bool pipe_carries_everything(bool (*produce)(void)) {
    int ends[2];
    pipe(ends);
    pid_t child = fork();
    if (child == 0) {
        dup2(ends[1], STDOUT_FILENO);
        _exit(!produce());
    }
    close(ends[1]);
    sleep_ms(10);

    size_t total = 0;
    for (ssize_t len; (len = read(ends[0], data, 5000)) > 0;) {
        total += len;
    }
    return total == LEN && status_of(child) == 0;
}

static bool write_at_once(void) {
    return write(STDOUT_FILENO, data, LEN) == LEN;
}

static bool write_vector(void) {
    struct iovec parts[] = {{data, 100000}, {data, LEN - 100000}};
    return writev(STDOUT_FILENO, parts, 2) == LEN;
}

static bool write_in_pieces(void) {
    for (int offset = 0; offset < LEN; offset += 1024) {
        write(STDOUT_FILENO, data, 1024);
    }
    return true;
}

static bool splice_from_another_pipe(void) {
    int ends[2];
    pipe(ends);
    if (fork() == 0) {
        _exit(write(ends[1], data, LEN) != LEN);
    }
    close(ends[1]);
    while (splice(ends[0], NULL, STDOUT_FILENO, NULL, LEN, 0) > 0) {
    }
    return true;
}

static bool writes_to_full_pipe_wait(void) {
    return pipe_carries_everything(write_at_once) && pipe_carries_everything(write_vector) &&
           pipe_carries_everything(write_in_pieces) && pipe_carries_everything(splice_from_another_pipe);
}

static bool hopeless_reads_do_not_wait(void) {
    int ends[2];
    pipe(ends);
    return read(ends[0], data, 0) == 0 && read(ends[1], data, 1) == -1 && read(-1, data, 1) == -1;
}

static bool select_sees_high_descriptor(void) {
    enum { FD = 1100 };
    struct rlimit limit;
    getrlimit(RLIMIT_NOFILE, &limit);
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);

    int ends[2];
    pipe(ends);
    dup2(ends[0], FD);
    if (fork() == 0) {
        sleep_ms(10);
        _exit(write(ends[1], "", 1));
    }
    uint64_t set[FD / 64 + 1] = {[FD / 64] = 1ull << FD % 64};
    return select(FD + 1, (fd_set *)set, NULL, NULL, &(struct timeval){PATIENCE / 1000}) == 1;
}

static bool semaphore_wakes_its_waiter(void) {
    int id = semget(IPC_PRIVATE, 1, 0600);
    if (fork() == 0) {
        sleep_ms(10);
        _exit(semop(id, &(struct sembuf){.sem_op = 1}, 1));
    }
    bool was_woken = semop(id, &(struct sembuf){.sem_op = -1}, 1) == 0;
    bool timed_out = semtimedop(id, &(struct sembuf){.sem_op = -1}, 1, &(struct timespec){0, 10000000}) == -1;
    semctl(id, 0, IPC_RMID);
    return was_woken && timed_out;
}

static bool message_wakes_its_receiver(void) {
    int id = msgget(IPC_PRIVATE, 0600);
    struct msgbuf message = {1, {'x'}};
    if (fork() == 0) {
        sleep_ms(10);
        _exit(msgsnd(id, &message, 1, 0));
    }
    bool has_received = msgrcv(id, &message, 1, 0, 0) == 1;
    msgctl(id, IPC_RMID, NULL);
    return has_received;
}

static int futex_word;

static void *wait_on_futex(void *unused) {
    syscall(SYS_futex, &futex_word, FUTEX_WAIT_PRIVATE, 0, NULL);
    return NULL;
}

// Returns `true` if calls of FUTEX_WAKE with this count wake two waiters, one at a time.
static bool wakes_one_at_a_time(int count) {
    for (int i = 0; i < 2; i++) {
        pthread_t waiter;
        pthread_create(&waiter, NULL, wait_on_futex, NULL);
    }

    int total = 0;
    for (int waited = 0; total < 2 && waited < PATIENCE; waited += 10) {
        sleep_ms(10);
        long woken = syscall(SYS_futex, &futex_word, FUTEX_WAKE_PRIVATE, count);
        if (woken > 1) {
            return false;
        }
        total += woken;
    }
    return total == 2;
}

static bool futex_wake_below_one_wakes_one(void) {
    return wakes_one_at_a_time(0) && wakes_one_at_a_time(-1);
}

int main(void) {
    CHECK(writes_to_full_pipe_wait);
    CHECK(hopeless_reads_do_not_wait);
    CHECK(select_sees_high_descriptor);
    CHECK(semaphore_wakes_its_waiter);
    CHECK(message_wakes_its_receiver);
    CHECK(futex_wake_below_one_wakes_one);
}
