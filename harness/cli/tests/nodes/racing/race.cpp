// A single-node broadcast server with a data race: threads insert into a set without a lock.
#include <iostream>
#include <thread>
#include <unistd.h>
#include <unordered_set>
using std::string;

std::unordered_set<int> seen;

string field(const string &line, const string &name) {
    size_t start = line.find_first_not_of('"', line.find('"' + name + "\":") + name.size() + 3);
    return line.substr(start, line.find_first_of("\",}", start) - start);
}

void handle(string line) {
    string type = field(line, "type"), extra_fields;
    if (type == "broadcast") seen.insert(std::stoi(field(line, "message")));
    if (type == "read") {
        for (int message : seen) extra_fields += (extra_fields.empty() ? "" : ",") + std::to_string(message);
        extra_fields = ",\"messages\":[" + extra_fields + "]";
    }
    string reply = R"({"src":"n0","dest":")" + field(line, "src") + R"(","body":{"type":")" + type
        + R"(_ok","in_reply_to":)" + field(line, "msg_id") + extra_fields + "}}\n";
    write(1, reply.data(), reply.size());
}

int main() {
    for (string line; std::getline(std::cin, line);) std::thread(handle, line).detach();
}
