// Measures the cost of a ptrace stop.
//
//   ptrace_stops N PROGRAM  makes N system calls that the simulator intercepts, then execs PROGRAM
//   ptrace_stops N          stops a child N times with plain ptrace on one core, as a baseline
#define _GNU_SOURCE
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

int main(int argc, char **argv) {
    int stops = atoi(argv[1]);
    if (argc > 2) {
        while (stops--) syscall(SYS_getcpu, 0, 0, 0);
        return execv(argv[2], argv + 2);
    }
    cpu_set_t cpus = {0};
    CPU_SET(sched_getcpu(), &cpus);
    sched_setaffinity(0, sizeof cpus, &cpus);
    pid_t child = fork();
    if (child == 0) for (ptrace(PTRACE_TRACEME, 0, 0, 0), raise(SIGSTOP);;) syscall(SYS_getcpu, 0, 0, 0);
    while (wait(0), stops--) ptrace(PTRACE_SYSEMU, child, 0, 0);
    return kill(child, SIGKILL);
}
