// Waits on the write end of a pipe, and closes it. Fails unless the read end is then at its end.
#define _GNU_SOURCE
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

int main(void) {
    int ends[2];
    pipe2(ends, O_NONBLOCK);

    struct pollfd no_events = {.fd = ends[1]};
    poll(&no_events, 1, 1000);
    close(ends[1]);

    char byte;
    return read(ends[0], &byte, 1) != 0;
}
