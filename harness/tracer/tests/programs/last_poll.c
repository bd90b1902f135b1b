// Fails on a refused call as Node.js does: it polls its event loop once more, and exits.
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

int main(void) {
    int epoll = epoll_create1(0);
    unsigned long context = 0;
    syscall(SYS_io_setup, 1, &context);

    struct epoll_event event;
    epoll_pwait(epoll, &event, 1, 0, NULL);
    return 1;
}
