// Facts about blocking calls that fail instead of waiting.
#include "check.h"
#include <sys/eventfd.h>
#include <sys/socket.h>

#define FAILS(call, error) ((call) == -1 && errno == (error))

static int empty_pipe(void) {
    int ends[2];
    pipe(ends);
    return ends[0];
}

static int silent_socket(void) {
    int ends[2];
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    return ends[0];
}

static bool accept_needs_a_listener(void) {
    return FAILS(accept(empty_pipe(), NULL, NULL), ENOTSOCK) && FAILS(accept(silent_socket(), NULL, NULL), EINVAL);
}

static bool receiving_needs_a_socket_and_valid_arguments(void) {
    char byte;
    struct mmsghdr message = {{.msg_iov = &(struct iovec){&byte, 1}, .msg_iovlen = 1}};
    return FAILS(recv(empty_pipe(), &byte, 1, 0), ENOTSOCK) &&
           FAILS(recvmmsg(silent_socket(), &message, 1, 0, &(struct timespec){-1}), EINVAL) &&
           FAILS(recvmmsg(silent_socket(), NULL, 1, 0, NULL), EFAULT);
}

static bool splice_needs_the_right_ends(void) {
    int ends[2];
    pipe(ends);
    return FAILS(splice(empty_pipe(), NULL, ends[0], NULL, 1, 0), EBADF) &&
           FAILS(splice(empty_pipe(), &(loff_t){0}, ends[1], NULL, 1, 0), ESPIPE) &&
           FAILS(splice(silent_socket(), NULL, silent_socket(), NULL, 1, 0), EINVAL) &&
           FAILS(tee(silent_socket(), ends[1], 1, 0), EINVAL);
}

static bool eventfd_needs_a_large_buffer(void) {
    return FAILS(read(eventfd(0, 0), &(char){0}, 1), EINVAL);
}

static bool epoll_wait_needs_an_instance(void) {
    return FAILS(epoll_wait(empty_pipe(), &(struct epoll_event){0}, 1, PATIENCE), EINVAL);
}

static int set_lock(int file, short type, int byte) {
    return fcntl(file, F_SETLKW, &(struct flock){.l_type = type, .l_start = byte, .l_len = 1});
}

// Locks byte 0 of a new file, and starts a child that locks byte 1 and then waits for byte 0. The child
// exits with the error of that wait.
static int contend(pid_t *child) {
    int file = fileno(tmpfile());
    int ready[2];
    pipe(ready);
    set_lock(file, F_WRLCK, 0);
    if ((*child = fork()) == 0) {
        set_lock(file, F_WRLCK, 1);
        write(ready[1], "", 1);
        _exit(set_lock(file, F_WRLCK, 0) == 0 ? 0 : errno);
    }
    read(ready[0], &(char){0}, 1);
    sleep_ms(10);
    return file;
}

static bool deadlock_fails_one_wait(void) {
    pid_t child;
    int file = contend(&child);
    bool has_failed = FAILS(set_lock(file, F_WRLCK, 1), EDEADLK);
    close(file);
    return has_failed != (WEXITSTATUS(status_of(child)) == EDEADLK);
}

static bool released_lock_is_no_deadlock(void) {
    pid_t child;
    int file = contend(&child);
    set_lock(file, F_UNLCK, 0);
    return set_lock(file, F_WRLCK, 1) == 0 && status_of(child) == 0;
}

int main(void) {
    CHECK(accept_needs_a_listener);
    CHECK(receiving_needs_a_socket_and_valid_arguments);
    CHECK(splice_needs_the_right_ends);
    CHECK(eventfd_needs_a_large_buffer);
    CHECK(epoll_wait_needs_an_instance);
    CHECK(deadlock_fails_one_wait);
    CHECK(released_lock_is_no_deadlock);
}
