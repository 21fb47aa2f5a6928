package axis.client;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Reads the JSON of the axis into maps, lists, strings, numbers and booleans: the JDK has no reader. */
final class Json {
    private static final int DEEPEST = 50;

    private final String text;
    private int at;

    private Json(String text) {
        this.text = text;
    }

    /** Returns the value, or throws IllegalArgumentException where the text is no JSON. */
    static Object parse(byte[] utf8) {
        Json json = new Json(new String(utf8, StandardCharsets.UTF_8));
        Object value = json.value(0);
        if (json.peek() != 0) {
            throw json.wrong();
        }
        return value;
    }

    @SuppressWarnings("unchecked")
    static Map<String, Object> object(Object value) {
        if (!(value instanceof Map)) {
            throw new IllegalArgumentException("an object was expected");
        }
        return (Map<String, Object>) value;
    }

    /** Returns the objects of a list; none where the field is absent. */
    static List<Map<String, Object>> objects(Object list) {
        List<Map<String, Object>> found = new ArrayList<>();
        for (Object item : list instanceof List ? (List<?>) list : Collections.emptyList()) {
            found.add(object(item));
        }
        return found;
    }

    static String string(Object value) {
        return value == null ? null : value.toString();
    }

    static long number(Object value) {
        return value instanceof Number ? ((Number) value).longValue() : 0;
    }

    /** Returns a text as a JSON string. */
    static String quote(String value) {
        StringBuilder quoted = new StringBuilder("\"");
        for (char c : value.toCharArray()) {
            if (c == '"' || c == '\\' || c < 0x20) {
                quoted.append(String.format("\\u%04x", (int) c));
            } else {
                quoted.append(c);
            }
        }
        return quoted.append('"').toString();
    }

    /** Returns the JSON for maps, lists, numbers, booleans and null. Any other value becomes a string. */
    static String write(Object value) {
        List<String> items = new ArrayList<>();
        if (value instanceof Map) {
            ((Map<?, ?>) value).forEach((key, item) -> items.add(quote(key.toString()) + ":" + write(item)));
            return "{" + String.join(",", items) + "}";
        }
        if (value instanceof Collection) {
            ((Collection<?>) value).forEach(item -> items.add(write(item)));
            return "[" + String.join(",", items) + "]";
        }
        boolean isWord = value == null || value instanceof Number || value instanceof Boolean;
        return isWord ? String.valueOf(value) : quote(value.toString());
    }

    private Object value(int depth) {
        if (depth > DEEPEST) {
            throw wrong();
        }
        char first = peek();
        if (first == '{') {
            return map(depth);
        }
        if (first == '[') {
            return list(depth);
        }
        return first == '"' ? string() : word();
    }

    private Map<String, Object> map(int depth) {
        Map<String, Object> map = new LinkedHashMap<>();
        at++;
        while (!ends('}', map.isEmpty())) {
            if (peek() != '"') {
                throw wrong();
            }
            String name = string();
            if (peek() != ':') {
                throw wrong();
            }
            at++;
            map.put(name, value(depth + 1));
        }
        return map;
    }

    private List<Object> list(int depth) {
        List<Object> list = new ArrayList<>();
        at++;
        while (!ends(']', list.isEmpty())) {
            list.add(value(depth + 1));
        }
        return list;
    }

    /** Passes the end of a list or map, or the comma before its next value. */
    private boolean ends(char end, boolean first) {
        char next = peek();
        if (next == end) {
            at++;
            return true;
        }
        if (!first) {
            if (next != ',') {
                throw wrong();
            }
            at++;
        }
        return false;
    }

    private String string() {
        StringBuilder found = new StringBuilder();
        for (at++; at < text.length(); at++) {
            char c = text.charAt(at);
            if (c == '"') {
                at++;
                return found.toString();
            }
            found.append(c == '\\' ? escaped() : c);
        }
        throw wrong();
    }

    private char escaped() {
        at++;
        char c = at < text.length() ? text.charAt(at) : 0;
        if (c == 'u' && at + 4 < text.length()) {
            at += 4;
            return (char) Integer.parseInt(text.substring(at - 3, at + 1), 16);
        }
        int known = "bfnrt\"\\/".indexOf(c);
        if (known < 0) {
            throw wrong();
        }
        return "\b\f\n\r\t\"\\/".charAt(known);
    }

    private Object word() {
        int start = at;
        while (at < text.length() && ",]} \t\r\n".indexOf(text.charAt(at)) < 0) {
            at++;
        }
        String word = text.substring(start, at);
        if (word.equals("null")) {
            return null;
        }
        if (word.equals("true") || word.equals("false")) {
            return word.equals("true");
        }
        if (word.matches("-?[0-9]{1,18}")) {
            return Long.valueOf(word);
        }
        return Double.valueOf(word);  // NumberFormatException is an IllegalArgumentException
    }

    /** Returns the next character that is no white space, or 0 at the end. */
    private char peek() {
        while (at < text.length() && " \t\r\n".indexOf(text.charAt(at)) >= 0) {
            at++;
        }
        return at < text.length() ? text.charAt(at) : 0;
    }

    private IllegalArgumentException wrong() {
        return new IllegalArgumentException("no JSON at character " + at);
    }
}
