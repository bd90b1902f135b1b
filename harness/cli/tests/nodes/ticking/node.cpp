// An echo node that sends its current time and a random number to a random peer every 100 ms.
#include <chrono>
#include <iostream>
#include <mutex>
#include <random>
#include <string>
#include <thread>
#include <vector>

static std::mutex lock;
static std::string node_id;
static std::vector<std::string> peers;

// Returns the text between `name` and the next character in `end`.
static std::string field(const std::string &line, const std::string &name, const char *end) {
    auto start = line.find(name);
    if (start == std::string::npos) return "";
    start += name.size();
    return line.substr(start, line.find_first_of(end, start) - start);
}

static void send(const std::string &dest, const std::string &body) {
    std::lock_guard<std::mutex> guard(lock);
    std::cout << "{\"src\":\"" << node_id << "\",\"dest\":\"" << dest << "\",\"body\":{" << body << "}}" << std::endl;
}

static void tick() {
    for (std::random_device device;;) {
        std::this_thread::sleep_for(std::chrono::milliseconds(100));
        auto now = std::chrono::system_clock::now().time_since_epoch().count();
        unsigned random = device();
        send(peers[random % peers.size()],
             "\"type\":\"tick\",\"time\":" + std::to_string(now) + ",\"random\":" + std::to_string(random));
    }
}

int main() {
    for (std::string line; std::getline(std::cin, line);) {
        auto type = field(line, "\"type\":\"", "\"");
        if (type == "tick") continue;
        if (type == "init") {
            node_id = field(line, "\"node_id\":\"", "\"");
            auto ids = field(line, "\"node_ids\":[", "]");
            for (size_t start = 0; (start = ids.find('"', start)) != std::string::npos; start = ids.find('"', start + 1) + 1)
                peers.push_back(ids.substr(start + 1, ids.find('"', start + 1) - start - 1));
            std::thread(tick).detach();
        }
        auto echo = type == "echo" ? ",\"echo\":\"" + field(line, "\"echo\":\"", "\"") + "\"" : "";
        send(field(line, "\"src\":\"", "\""),
             "\"type\":\"" + type + "_ok\",\"in_reply_to\":" + field(line, "\"msg_id\":", ",}") + echo);
    }
    std::quick_exit(0);
}
