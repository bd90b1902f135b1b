// Changes stdin after waiting for it, in ways that the tracer must notice. Closes it at last.
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/ioctl.h>
#include <unistd.h>

static void *write_later(void *unused) {
    usleep(1000);
    write(open("/proc/self/fd/0", O_WRONLY), "x", 1);
    return NULL;
}

int main(void) {
    char byte;
    pthread_t writer;
    pthread_create(&writer, NULL, write_later, NULL);
    if (read(STDIN_FILENO, &byte, 1) != 1) {
        return 1;
    }

    ioctl(STDIN_FILENO, FIONBIO, &(int){1});
    if (read(STDIN_FILENO, &byte, 1) != -1 || errno != EAGAIN) {
        return 1;
    }

    close(STDIN_FILENO);
    pause();
}
