// Prints the CPU, hostname and /proc information that it can observe to stderr. Not a node.
#include <stdio.h>
#include <unistd.h>

#ifdef __aarch64__
#include <sys/auxv.h>

static void print_cpu(void) {
    fprintf(stderr, "ID registers %d, rng %d\n", !!(getauxval(AT_HWCAP) & HWCAP_CPUID),
            !!(getauxval(AT_HWCAP2) & HWCAP2_RNG));
}
#else
#include <cpuid.h>

static void print_cpu(void) {
    unsigned model, core, features, extended;
    __cpuid(1, model, core, features, extended);
    fprintf(stderr, "model %x, rdrand %d\n", model, !!(features & bit_RDRND));
}
#endif

int main(void) {
    char line[200], *files[] = {"/proc/meminfo", "/proc/loadavg", "/proc/uptime", "/proc/stat",
                                "/proc/sys/kernel/random/uuid"};
    print_cpu();
    gethostname(line, sizeof line);
    fprintf(stderr, "%s, %ld processors\n", line, sysconf(_SC_NPROCESSORS_CONF));
    for (int i = 0; i < 5; i++) fputs(fgets(line, sizeof line, fopen(files[i], "r")), stderr);

    FILE *mounts = fopen("/proc/self/mountinfo", "r");
    while (fgets(line, sizeof line, mounts)) fputs(line, stderr);
}
