import axis.client.*;
import java.nio.file.*;
import java.time.Duration;

/** What the client does when something goes wrong; prints a line for each case. */
public class BadDays {
    public static void main(String[] args) throws Exception {
        String url = args[0], busy = args[1], nobody = args[2];
        FirstDocument.main(args);
        AllCalls.main(args);

        Path files = Paths.get("var/practice");
        String token = new String(Files.readAllBytes(files.resolve("token.txt")));
        Path memory = files.resolve("memory");
        Signer sender = Signer.load(files.resolve("sender.pem"), files.resolve("sender.key"));
        AxisClient client = new AxisClient(url, token, memory).language("vi");

        byte[] signed = sender.sign(Files.readAllBytes(files.resolve("third.edxml")));
        code(() -> new AxisClient(nobody, token, memory).patience(Duration.ZERO).submit(signed));
        Submission resumed = client.resume().get(0);
        client.recall(resumed, "Gửi nhầm", sender);
        client.repair(signed);
        System.out.println("resumed " + client.verdict(client.verdict(resumed).packageId));

        code(() -> client.submit(sender.sign(Files.readAllBytes(files.resolve("wrong.edxml")))));
        code(() -> new AxisClient(url, "axt_wrong", memory).search("x"));
        code(() -> new AxisClient(busy, token, memory).search("x"));
        code(() -> sender.sign("<edXML>".getBytes()));
        code(() -> client.compose(new Form("P", "Q").set("number", "Số: 9/CV").set("subject", "a").set("signer", "b"), sender));
        code(() -> new AxisClient("http://truc.example.vn", token, memory));
        try {
            new AxisClient(busy, token, memory).submit("too large".getBytes());
        } catch (AxisException refusal) {  // such a package is not kept
            System.out.println("refused: " + refusal.code);
        }
        Recovery recovery = client.recovery(client.receipts(resumed).get(0).proof);
        client.reportRepair(recovery.gaps.get(0).log, java.util.Arrays.asList("9/\"CV\""));
        System.out.println("gap " + recovery.gaps.get(0).log + " " + recovery.missing.size()
            + (recovery.isStopped || recovery.gaps.get(0).isRepaired || !client.recovery(null).gaps.get(0).isRepaired ? "" : " repaired"));
        System.out.println("left " + client.resume().size());
    }

    interface Call {
        Object run() throws Exception;
    }

    static void code(Call call) throws Exception {
        try {
            System.out.println("no error: " + call.run());
        } catch (AxisException error) {
            System.out.println("error " + error.code + (error.hint.isEmpty() ? "" : " with a next step"));
        }
    }
}
