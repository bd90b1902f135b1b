// Makes the calls that could change the host or reach it, and prints their errors to stderr. Not a
// node. Each call has arguments with which it changes nothing, even if it is permitted.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timex.h>
#include <sys/un.h>
#include <unistd.h>

static void report(const char *name, long result) {
    fprintf(stderr, "%s: %s\n", name, result < 0 ? strerror(errno) : "permitted");
}

// Asks for a new address on an interface that does not exist.
static long add_address(void) {
    struct {
        struct nlmsghdr header;
        struct ifaddrmsg address;
    } request = {{sizeof request, RTM_NEWADDR, NLM_F_REQUEST | NLM_F_ACK | NLM_F_EXCL}, {AF_INET}};
    struct {
        struct nlmsghdr header;
        struct nlmsgerr body;
    } reply = {0};

    int fd = socket(AF_NETLINK, SOCK_RAW, NETLINK_ROUTE);
    send(fd, &request, sizeof request, 0);
    recv(fd, &reply, sizeof reply, 0);
    errno = -reply.body.error;
    return reply.body.error;
}

static long socket_of_i386(void) {
#ifdef __x86_64__
    enum { I386_SOCKET = 359 };
    long result = I386_SOCKET;
    asm volatile("int $0x80" : "+a"(result) : "b"(AF_INET), "c"(SOCK_DGRAM), "d"(0) : "r8", "r9", "r10", "r11");
    errno = -result;
    return result;
#else
    errno = ENOSYS;
    return -1;
#endif
}

int main(void) {
    char long_name[100] = "";
    struct ifreq interface = {.ifr_name = "nonexistent"};
    struct timex invalid_tick = {.modes = ADJ_TICK};
    struct sockaddr_un empty_name = {AF_UNIX};

    report("settimeofday", syscall(SYS_settimeofday, NULL, NULL));
    report("adjtimex", adjtimex(&invalid_tick));
    report("sethostname", sethostname(long_name, sizeof long_name));
    report("reboot", syscall(SYS_reboot, 0, 0, 0, NULL));
    report("mtu", ioctl(socket(AF_INET, SOCK_DGRAM, 0), SIOCSIFMTU, &interface));
    report("address", add_address());
    report("sysctl", openat(open("/proc/sys", O_RDONLY), "kernel/domainname", O_WRONLY));
    report("descriptor", fcntl(9, F_GETFD));
    report("vsock", socket(AF_VSOCK, SOCK_STREAM, 0));
    report("uevent", socket(AF_NETLINK, SOCK_RAW, NETLINK_KOBJECT_UEVENT));
    report("empty name", connect(socket(AF_UNIX, SOCK_STREAM, 0), (void *)&empty_name, sizeof(sa_family_t) + 1));
    report("i386", socket_of_i386());
}
