// An echo node to debug. A second thread sends the cycle counter to n0 every 100 ms.
//
// The argument selects what n1 does with its third request: `wrong` replies with another text, `crash`
// dereferences a null pointer, `loop` never returns, and `fork` replies from a child process.
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

struct request {
    char src[64], type[64], id[64], echo[256];
};

static char node_id[64];
static const char *mode = "";
int echo_count;

// Copies the text between `name` and the next quote, comma or brace to `out`.
static void read_field(const char *line, const char *name, char *out) {
    const char *start = strstr(line, name);
    start = start ? start + strlen(name) : "";
    size_t length = strcspn(start, "\",}");
    memcpy(out, start, length);
    out[length] = 0;
}

// The labels let a test put breakpoints on the instructions that the tracer intercepts.
static void sleep_briefly(void) {
    struct timespec delay = {.tv_nsec = 100000000};
#ifdef __aarch64__
    register long number asm("x8") = SYS_nanosleep;
    register long result asm("x0") = (long)&delay;
    register long remaining asm("x1") = 0;
    asm volatile("at_syscall: svc #0\nafter_syscall: nop" : "+r"(result) : "r"(number), "r"(remaining) : "memory");
#else
    long result = SYS_nanosleep;
    asm volatile("at_syscall: syscall\nafter_syscall: nop" : "+a"(result) : "D"(&delay), "S"(0) : "rcx", "r11", "memory");
#endif
}

static unsigned read_counter(void) {
    unsigned long count;
#ifdef __aarch64__
    asm volatile("at_counter: mrs %0, cntvct_el0\nafter_counter: nop" : "=r"(count));
#else
    asm volatile("at_counter: rdtsc\nafter_counter: nop" : "=a"(count) : : "rdx");
#endif
    return count;
}

static void *tick(void *unused) {
    for (;;) {
        sleep_briefly();
        printf("{\"src\":\"%s\",\"dest\":\"n0\",\"body\":{\"type\":\"tick\",\"counter\":%u}}\n", node_id, read_counter());
        fflush(stdout);
    }
    return unused;
}

static void reply(const struct request *request) {
    printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"%s_ok\",\"in_reply_to\":%s,\"echo\":\"%s\"}}\n",
           node_id, request->src, request->type, request->id, request->echo);
    fflush(stdout);
}

static void reply_from_child(const struct request *request) {
    reply(request);
    _exit(0);
}

static void handle_echo(struct request *request) {
    echo_count++;
    const char *action = echo_count == 3 && !strcmp(node_id, "n1") ? mode : "";
    if (!strcmp(action, "wrong")) strcpy(request->echo, "wrong");
    if (!strcmp(action, "crash")) *(volatile int *)0 = 1;
    if (!strcmp(action, "loop")) for (volatile long i = 0;; i++) continue;
    if (!strcmp(action, "fork")) {
        if (fork() == 0) reply_from_child(request);
        wait(NULL);
        return;
    }
    reply(request);
}

int main(int argc, char **argv) {
    if (argc > 1) mode = argv[1];

    char line[4096];
    while (fgets(line, sizeof line, stdin)) {
        struct request request;
        read_field(line, "\"src\":\"", request.src);
        read_field(line, "\"type\":\"", request.type);
        read_field(line, "\"msg_id\":", request.id);
        read_field(line, "\"echo\":\"", request.echo);

        if (!strcmp(request.type, "init")) {
            read_field(line, "\"node_id\":\"", node_id);
            pthread_t thread;
            pthread_create(&thread, NULL, tick, NULL);
            reply(&request);
        } else if (!strcmp(request.type, "echo")) {
            handle_echo(&request);
        }
    }
    return 0;
}
