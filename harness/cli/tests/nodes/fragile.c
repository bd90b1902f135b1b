// Two nodes for `-w none`: n0 sends a counter to n1 every 50 ms, and n1 assumes too much about it.
//
//   gaps   fails one assertion after a single lost message, and another after a longer gap
//   order  fails an assertion if a message overtakes another
#include <assert.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// Returns the text after `key` in a message.
static const char *field(const char *line, const char *key) {
    return strstr(line, key) + strlen(key);
}

static void receive(int counter, int allows_gaps) {
    static int last;
    assert(counter > last);
    if (!allows_gaps) {
        assert(counter - last < 3);
        assert(counter - last < 2);
    }
    last = counter;
}

int main(int argc, char **argv) {
    char line[1024];
    char node[16];
    char client[16];

    // Without buffers, `poll` sees every message that has not been handled.
    setbuf(stdin, NULL);
    setlinebuf(stdout);
    if (argc != 2 || !fgets(line, sizeof line, stdin)) return 2;
    sscanf(field(line, "\"dest\":\""), "%15[^\"]", node);
    sscanf(field(line, "\"src\":\""), "%15[^\"]", client);
    printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"init_ok\",\"in_reply_to\":%d}}\n",
           node, client, atoi(field(line, "\"msg_id\":")));

    struct pollfd input = {.fd = 0, .events = POLLIN};
    int timeout = strcmp(node, "n0") == 0 ? 50 : -1;
    for (int counter = 1; poll(&input, 1, timeout) == 0; counter++) {
        printf("{\"src\":\"n0\",\"dest\":\"n1\",\"body\":{\"type\":\"tick\",\"n\":%d}}\n", counter);
    }
    while (fgets(line, sizeof line, stdin)) {
        receive(atoi(field(line, "\"n\":")), strcmp(argv[1], "order") == 0);
    }
    return 0;
}
