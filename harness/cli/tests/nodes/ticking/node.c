// An echo node that sends its current time and a random number to a random peer every 100 ms.
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

static char node_id[64], peers[64][64];
static int count;

// Copies the text between `name` and the next character in `end` to `out`.
static char *field(const char *line, const char *name, const char *end, char *out) {
    const char *start = strstr(line, name);
    size_t length = start ? strcspn(start += strlen(name), end) : 0;
    return memcpy(out, start ? start : "", length), out[length] = 0, out;
}

static void *tick(void *unused) {
    for (;;) {
        usleep(100000);
        struct timespec now;
        clock_gettime(CLOCK_REALTIME, &now);
        unsigned random;
        getrandom(&random, sizeof random, 0);
        printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"tick\",\"time\":%ld.%09ld,\"random\":%u}}\n",
               node_id, peers[random % count], now.tv_sec, now.tv_nsec, random);
        fflush(stdout);
    }
    return unused;
}

int main(void) {
    char *line = 0, src[64], type[64], id[64], echo[4096], ids[4096];
    size_t size = 0;
    while (getline(&line, &size, stdin) > 0) {
        field(line, "\"src\":\"", "\"", src);
        field(line, "\"type\":\"", "\"", type);
        field(line, "\"msg_id\":", ",}", id);
        field(line, "\"echo\":\"", "\"", echo);
        if (!strcmp(type, "init")) {
            field(line, "\"node_id\":\"", "\"", node_id);
            field(line, "\"node_ids\":[", "]", ids);
            for (char *peer = strtok(ids, "\","); peer; peer = strtok(0, "\",")) strcpy(peers[count++], peer);
            pthread_t thread;
            pthread_create(&thread, 0, tick, 0);
        }
        if (*id) {
            printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"%s_ok\",\"in_reply_to\":%s,\"echo\":\"%s\"}}\n",
                   node_id, src, type, id, echo);
            fflush(stdout);
        }
    }
    return 0;
}
