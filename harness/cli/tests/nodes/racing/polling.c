// An echo node whose two threads hand off each message by spinning on an atomic pointer.
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static _Atomic(char *) mailbox;

static char *field(const char *line, const char *name, char *out) {
    const char *start = strstr(line, name);
    size_t length = start ? strcspn(start += strlen(name), "\",}") : 0;
    return memcpy(out, start ? start : "", length), out[length] = 0, out;
}

static void *respond(void *unused) {
    for (;;) {
        char *line, src[64], dest[64], id[64], type[64], echo[4096];
        while (!(line = atomic_load(&mailbox))) {}
        field(line, "\"src\":\"", src), field(line, "\"dest\":\"", dest), field(line, "\"msg_id\":", id);
        field(line, "\"type\":\"", type), field(line, "\"echo\":\"", echo);
        printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"%s_ok\",\"in_reply_to\":%s,\"echo\":\"%s\"}}\n", dest, src, type, id, echo);
        fflush(stdout);
        free(line);
        atomic_store(&mailbox, 0);
    }
    return unused;
}

int main(void) {
    pthread_t worker;
    pthread_create(&worker, 0, respond, 0);
    for (;;) {
        char *line = 0;
        size_t size = 0;
        if (getline(&line, &size, stdin) <= 0) return 0;
        while (atomic_load(&mailbox)) {}
        atomic_store(&mailbox, line);
    }
}
