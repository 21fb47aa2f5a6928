package axis.client;

import java.net.URI;
import java.nio.file.Paths;
import java.time.Duration;
import java.util.Map;

/** Arguments: a server and proxy options, or "exceptions" and pairs of a server and NO_PROXY. */
public final class ThroughProxy {
    public static void main(String[] words) throws Exception {
        for (int at = 1; at < words.length; at++) {
            if (words[0].equals("exceptions")) {
                URI server = URI.create(words[at++]);
                Map<String, String> variables = Map.of("HTTPS_PROXY", "p:1", "NO_PROXY", words[at]);
                System.out.println(OutgoingProxy.choose(server, "", variables).equals("none"));
                continue;
            }
            try {
                new AxisClient(words[0], "axt_x", Paths.get("memory"), words[at]).patience(Duration.ZERO).offices(0);
                System.out.println("ok");
            } catch (AxisException error) {
                System.out.println(error.getMessage());
            }
        }
    }
}
