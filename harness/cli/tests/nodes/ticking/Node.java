// An echo node that sends its current time and a random number to a random peer every 100 ms.
import java.io.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.regex.*;

public class Node {
    static String nodeId;
    static List<String> peers = new ArrayList<>();

    static synchronized void send(String dest, String body) {
        System.out.println("{\"src\":\"" + nodeId + "\",\"dest\":\"" + dest + "\",\"body\":{" + body + "}}");
    }

    static String find(String line, String pattern) {
        Matcher matcher = Pattern.compile(pattern).matcher(line);
        return matcher.find() ? matcher.group(1) : "";
    }

    public static void main(String[] arguments) throws IOException {
        Random random = new Random();
        ExecutorService workers = Executors.newFixedThreadPool(4);
        ScheduledExecutorService clock = Executors.newScheduledThreadPool(1);
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = lines.readLine()) != null; ) {
            String src = find(line, "\"src\":\"(\\w+)\""), id = find(line, "\"msg_id\":(\\d+)");
            String type = find(line, "\"type\":\"(\\w+)\""), echo = find(line, "\"echo\":(\"[^\"]*\")");
            if (type.equals("init")) {
                nodeId = find(line, "\"node_id\":\"(\\w+)\"");
                for (String peer : find(line, "\"node_ids\":\\[([^\\]]*)\\]").split(",")) peers.add(peer.replace("\"", ""));
                clock.scheduleAtFixedRate(() -> send(peers.get(random.nextInt(peers.size())),
                    "\"type\":\"tick\",\"time\":" + System.currentTimeMillis() + ",\"up\":" + System.nanoTime()
                        + ",\"random\":" + random.nextDouble()), 100, 100, TimeUnit.MILLISECONDS);
            }
            String extraFields = echo.isEmpty() ? "" : ",\"echo\":" + echo;
            if (!id.isEmpty()) workers.submit(() -> send(src, "\"type\":\"" + type + "_ok\",\"in_reply_to\":" + id + extraFields));
        }
        System.exit(0);
    }
}
