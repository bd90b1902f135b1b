// A single-node broadcast server with a data race: two workers append to a list without a lock.
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static char *inbox[1 << 16], seen[1 << 16][24];
static int arrived, taken, count;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t not_empty = PTHREAD_COND_INITIALIZER;

static char *field(const char *line, const char *name, char *out) {
    const char *start = strstr(line, name);
    size_t length = start ? strcspn(start += strlen(name), "\",}") : 0;
    return memcpy(out, start ? start : "", length), out[length] = 0, out;
}

static void *work(void *unused) {
    for (;;) {
        pthread_mutex_lock(&lock);
        while (taken == arrived) pthread_cond_wait(&not_empty, &lock);
        char *line = inbox[taken++];
        pthread_mutex_unlock(&lock);
        char src[64], id[64], type[64], body[1 << 16];
        body[0] = 0;
        field(line, "\"src\":\"", src), field(line, "\"msg_id\":", id), field(line, "\"type\":\"", type);
        if (!strcmp(type, "broadcast")) {
            field(line, "\"message\":", seen[count]); // Data race: both workers can
            count++;                                  // write the same slot.
        } else if (!strcmp(type, "read")) {
            char *end = body + sprintf(body, "\"messages\":[");
            for (int i = 0; i < count; i++) end += sprintf(end, "%s%s", i ? "," : "", seen[i]);
            strcpy(end, "],");
        }
        char reply[1 << 17];
        int length = sprintf(reply, "{\"src\":\"n0\",\"dest\":\"%s\",\"body\":{%s\"type\":\"%s_ok\",\"in_reply_to\":%s}}\n", src, body, type, id);
        fwrite(reply, 1, length, stdout);
        fflush(stdout);
        free(line);
    }
    return unused;
}

int main(void) {
    pthread_t workers[2];
    for (int i = 0; i < 2; i++) pthread_create(&workers[i], 0, work, 0);
    for (char *line = 0; ; line = 0) {
        size_t size = 0;
        if (getline(&line, &size, stdin) <= 0) return 0;
        pthread_mutex_lock(&lock);
        inbox[arrived++] = line;
        pthread_cond_signal(&not_empty);
        pthread_mutex_unlock(&lock);
    }
}
