// Runs a program under a seccomp filter that denies the given system calls, as containers do.
//
// Usage: deny_syscalls ptrace mount -- PROGRAM [ARGS...]
//
// The name `vsock` stands for the calls of `socket` with the family AF_VSOCK.
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

// Returns the number of a system call, which depends on the architecture.
static int number_of(const char *name) {
#define CALL(call) if (!strcmp(name, #call)) return SYS_##call
    CALL(add_key);
    CALL(bpf);
    CALL(clock_settime);
    CALL(clone3);
    CALL(fanotify_init);
    CALL(get_mempolicy);
    CALL(io_uring_setup);
    CALL(kcmp);
    CALL(keyctl);
    CALL(mbind);
    CALL(mount);
    CALL(perf_event_open);
    CALL(personality);
    CALL(pidfd_getfd);
    CALL(pidfd_open);
    CALL(process_vm_readv);
    CALL(process_vm_writev);
    CALL(ptrace);
    CALL(reboot);
    CALL(sethostname);
    CALL(setns);
    CALL(settimeofday);
    CALL(unshare);
    CALL(userfaultfd);
    abort();
}

static struct sock_filter filter[BPF_MAXINSNS];
static unsigned short length;

// Appends instructions that skip `count` further ones unless the field at `offset` has this `value`.
static void skip_unless(int offset, int value, int count) {
    filter[length++] = (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset);
    filter[length++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 0, count);
}

static void finish_with(unsigned action) {
    filter[length++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, action);
}

int main(int argc, char **argv) {
    int index = 1;
    for (; strcmp(argv[index], "--"); index++) {
        if (!strcmp(argv[index], "vsock")) {
            skip_unless(offsetof(struct seccomp_data, nr), SYS_socket, 3);
            skip_unless(offsetof(struct seccomp_data, args[0]), AF_VSOCK, 1);
        } else {
            skip_unless(offsetof(struct seccomp_data, nr), number_of(argv[index]), 1);
        }
        // Docker reports `clone3` as missing, so that the C library falls back on `clone`.
        finish_with(SECCOMP_RET_ERRNO | (strcmp(argv[index], "clone3") ? EPERM : ENOSYS));
    }
    finish_with(SECCOMP_RET_ALLOW);

    struct sock_fprog program = {length, filter};
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    if (prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program)) return 125;
    execvp(argv[index + 1], argv + index + 1);
    return 126;
}
