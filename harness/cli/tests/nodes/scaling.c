// Uses N of some resource, and then execs PROGRAM. The tracer's cost should be linear in N.
//
//   scaling files N PROGRAM    creates, writes, touches and syncs N files
//   scaling threads N PROGRAM  starts N threads, each of which sleeps ten times
//   scaling sockets N PROGRAM  binds N sockets, and sends a datagram to each
//   scaling bursts N PROGRAM   waits once in a spin loop, and then computes in N short bursts
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static volatile int has_started;

static void check(int is_ok) {
    if (!is_ok) perror("scaling"), exit(1);
}

static void *sleep_briefly(void *result) {
    for (int turn = 0; turn < 10; turn++) usleep(100);
    has_started = 1;
    return result;
}

static void *sleep_forever(void *result) {
    for (sleep_briefly(result);;) sleep(1);
}

static void use_files(int count) {
    for (int index = 0; index < count; index++) {
        char name[16];
        sprintf(name, "%d", index);
        int file = creat(name, 0600);
        check(write(file, "x", 1) == 1 && fchmod(file, 0644) == 0 && futimens(file, 0) == 0);
        check(fsync(file) == 0 && close(file) == 0);
    }
}

static void use_threads(int count) {
    pthread_t threads[count + 1];
    for (int index = 0; index < count; index++) check(!pthread_create(&threads[index], 0, sleep_briefly, 0));
    for (int index = 0; index < count; index++) pthread_join(threads[index], 0);
}

static void use_sockets(int count) {
    for (int index = 0; index < count; index++) {
        struct sockaddr_in own = {AF_INET, htons(2000 + index), {htonl(INADDR_LOOPBACK)}};
        struct sockaddr *address = (struct sockaddr *)&own;
        int udp = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        char byte = 0;
        check(bind(udp, address, sizeof own) == 0);
        check(sendto(udp, &byte, 1, 0, address, sizeof own) == 1 && read(udp, &byte, 1) == 1);
    }
}

static void compute_in_bursts(int count) {
    pthread_t thread;
    check(!pthread_create(&thread, 0, sleep_forever, 0));
    while (!has_started) {}

    for (int burst = 0; burst < count; burst++) {
        for (volatile int step = 0; step < 500000; step++) {}
        usleep(100);
    }
}

int main(int argc, char **argv) {
    check(argc > 3);
    int count = atoi(argv[2]);
    if (!strcmp(argv[1], "files")) use_files(count);
    if (!strcmp(argv[1], "threads")) use_threads(count);
    if (!strcmp(argv[1], "sockets")) use_sockets(count);
    if (!strcmp(argv[1], "bursts")) compute_in_bursts(count);
    return execv(argv[3], argv + 3);
}
