// A single-node broadcast server with a data race: two workers share a set without a lock.
import java.io.*;
import java.util.*;
import java.util.concurrent.*;

public class Node {
    static Set<String> seen = new HashSet<>();

    static String field(String line, String name) {
        return line.split("\"" + name + "\":\"?")[1].split("[\",}]")[0];
    }

    static void handle(String line) {
        String type = field(line, "type");
        if (type.equals("broadcast")) seen.add(field(line, "message"));
        String extraFields = type.equals("read") ? ",\"messages\":" + seen : "";
        System.out.println("{\"src\":\"n0\",\"dest\":\"" + field(line, "src") + "\",\"body\":{\"type\":\"" + type
            + "_ok\",\"in_reply_to\":" + field(line, "msg_id") + extraFields + "}}");
    }

    public static void main(String[] arguments) {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> { error.printStackTrace(); System.exit(1); });
        ExecutorService workers = Executors.newFixedThreadPool(2);
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> workers.execute(() -> handle(line)));
        workers.shutdown();
    }
}
