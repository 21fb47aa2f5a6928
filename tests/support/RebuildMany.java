import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;

/** Calls Rebuild.main for each line of input, and answers with an empty line or the error. */
public class RebuildMany {
  public static void main(String[] arguments) throws Exception {
    PrintStream answers = System.out;
    System.setOut(new PrintStream(OutputStream.nullOutputStream())); // The library prints too.
    BufferedReader requests = new BufferedReader(new InputStreamReader(System.in));
    while (requests.readLine() != null) {
      try {
        Rebuild.main(arguments);
        answers.println();
      } catch (Exception error) {
        answers.println(error.getClass().getName());
      }
    }
  }
}
