package axis.client;

import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;

/** The fields of a new package, with the keys of {@code axis envelope new --form}. */
public final class Form {
    final Map<String, Object> fields = new LinkedHashMap<>();

    public Form(String sender, String... recipients) {
        set("sender", sender).set("recipients", Arrays.asList(recipients));
    }

    /** Sets a key to a string, number or boolean, or to a list or map of such values. */
    public Form set(String key, Object value) {
        fields.put(key, value);
        return this;
    }
}
