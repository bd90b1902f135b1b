// One thread spins on two flags, and another sets both at once. Prints which flag the first thread
// saw in each round, which may be either. With an argument, it also counts its iterations. Not a node.
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

static volatile bool first, second;
static long iterations;

static void *set_both(void *unused) {
    usleep(1000);
    first = second = true;
    return NULL;
}

static char spin(void) {
    for (;;) {
        if (first) return '1';
        if (second) return '2';
    }
}

// The count never passes through a register, in which the simulator would see it change.
static char spin_and_count(void) {
    while (!first) __atomic_fetch_add(&iterations, 1, __ATOMIC_RELAXED);
    return '1';
}

int main(int argc, char **argv) {
    for (int round = 0; round < 16; round++) {
        pthread_t setter;
        first = second = false;
        pthread_create(&setter, NULL, set_both, NULL);
        fputc(argc > 1 ? spin_and_count() : spin(), stderr);
        pthread_join(setter, NULL);
    }
}
