// Prints the CPU, hostname and /proc information that it can observe to stderr. Not a node.
#include <cpuid.h>
#include <stdio.h>
#include <unistd.h>

int main(void) {
    char line[200], *files[] = {"/proc/meminfo", "/proc/loadavg", "/proc/uptime", "/proc/stat",
                                "/proc/sys/kernel/random/uuid"};
    unsigned model, core, features, extended;
    __cpuid(1, model, core, features, extended);
    gethostname(line, sizeof line);
    fprintf(stderr, "model %x, rdrand %d\n", model, !!(features & bit_RDRND));
    fprintf(stderr, "%s, %ld processors\n", line, sysconf(_SC_NPROCESSORS_CONF));
    for (int i = 0; i < 5; i++) fputs(fgets(line, sizeof line, fopen(files[i], "r")), stderr);
}
