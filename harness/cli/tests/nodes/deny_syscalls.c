// Runs a program under a seccomp filter that denies the given system calls, as containers do.
//
// Usage: deny_syscalls ptrace mount -- PROGRAM [ARGS...]
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

// Returns the number of a system call, which depends on the architecture.
static int number_of(const char *name) {
#define CALL(call) if (!strcmp(name, #call)) return SYS_##call
    CALL(mount);
    CALL(personality);
    CALL(pidfd_getfd);
    CALL(pidfd_open);
    CALL(process_vm_readv);
    CALL(process_vm_writev);
    CALL(ptrace);
    CALL(unshare);
    abort();
}

int main(int argc, char **argv) {
    struct sock_filter filter[64] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr))};
    int next = 1, index = 1;
    for (; strcmp(argv[index], "--"); index++) {
        filter[next++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number_of(argv[index]), 0, 1);
        filter[next++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM);
    }
    filter[next++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
    struct sock_fprog program = {next, filter};
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    if (prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program)) return 125;
    execvp(argv[index + 1], argv + index + 1);
    return 126;
}
