package axis.client;

import java.io.IOException;
import java.math.BigInteger;
import java.net.Authenticator;
import java.net.HttpURLConnection;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.PasswordAuthentication;
import java.net.Proxy;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.URL;
import java.net.UnknownHostException;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Opens connections through the proxy that an option, the JVM or the usual environment variables name. */
final class OutgoingProxy {
    static final String LOOPBACK = "localhost|127(\\.[0-9]{1,3}){3}|\\[::1\\]";
    private static final String IP_ADDRESS = "[0-9]{1,3}(\\.[0-9]{1,3}){3}|\\[?[0-9a-f]*:[0-9a-f:.]*\\]?";
    private static final Pattern WITH_PORT = Pattern.compile("(\\[.*\\]|[^:]*):([0-9]{1,5})");

    /** Null leaves the choice to the JVM. */
    private Proxy proxy;
    private Authenticator authenticator;
    /** The proxy without its credentials, for messages; empty if none was chosen here. */
    String name = "";

    /** Takes the URL of a proxy, {@code none}, or an empty text for the JVM's choice. */
    OutgoingProxy(String text) throws AxisException {
        if (text.equalsIgnoreCase("none")) {
            proxy = Proxy.NO_PROXY;
        } else if (!text.isEmpty()) {
            URI address = parse(text.contains("://") ? text : "http://" + text);
            int port = address.getPort() < 0 ? 80 : address.getPort();
            proxy = new Proxy(Proxy.Type.HTTP, InetSocketAddress.createUnresolved(address.getHost(), port));
            name = "http://" + address.getHost() + ":" + port;
            authenticator = address.getUserInfo() == null ? null : new Credentials(address.getUserInfo());
        }
    }

    /** Returns the constructor's argument for a server. */
    static String choose(URI server, String option, Map<String, String> variables) {
        if (!"https".equals(server.getScheme())) {
            return "none";  // a proxy would see the token
        }
        if (!option.trim().isEmpty()) {
            return option.trim();
        }
        String host = String.valueOf(server.getHost()).toLowerCase(Locale.ROOT);
        String text = first(variables, "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY");
        if (text.isEmpty() || System.getProperty("https.proxyHost") != null) {
            return "";
        }
        for (String entry : first(variables, "no_proxy", "NO_PROXY").toLowerCase(Locale.ROOT).split("[,\\s]+")) {
            if (covers(entry, host, server.getPort() < 0 ? 443 : server.getPort())) {
                return "none";
            }
        }
        return host.matches(LOOPBACK) ? "none" : text;
    }

    HttpURLConnection open(URL url) throws IOException {
        HttpURLConnection connection = (HttpURLConnection) (proxy == null ? url.openConnection() : url.openConnection(proxy));
        if (authenticator != null) {
            try {
                HttpURLConnection.class.getMethod("setAuthenticator", Authenticator.class).invoke(connection, authenticator);
            } catch (ReflectiveOperationException java8) {
                throw new AxisException("client.proxy-invalid", "Java 8 cannot take a password from the proxy's URL",
                    "remove it from the URL, and call java.net.Authenticator.setDefault instead");
            }
        }
        return connection;
    }

    private static URI parse(String text) throws AxisException {
        try {
            URI address = new URI(text);
            boolean hasRest = address.getRawQuery() != null || address.getRawFragment() != null;
            if ("http".equalsIgnoreCase(address.getScheme()) && address.getHost() != null && !hasRest
                    && address.getRawPath().length() <= 1 && address.getPort() <= 65_535) {
                return address;
            }
        } catch (URISyntaxException invalid) {
            // Its message quotes the password.
        }
        throw new AxisException("client.proxy-invalid", "the proxy option or variable is not the address of an HTTP proxy",
            "write http://HOST:PORT or http://USER:PASSWORD@HOST:PORT with special characters percent-encoded, or none");
    }

    private static String first(Map<String, String> variables, String... names) {
        for (String name : names) {
            if (!variables.getOrDefault(name, "").trim().isEmpty()) {
                return variables.get(name).trim();
            }
        }
        return "";
    }

    /** Returns whether an entry of NO_PROXY covers a server. Names are never resolved. */
    private static boolean covers(String entry, String host, int port) {
        Matcher withPort = WITH_PORT.matcher(entry);
        if (withPort.matches()) {
            return Integer.parseInt(withPort.group(2)) == port && covers(withPort.group(1), host, port);
        }
        if (entry.equals("*")) {
            return true;
        }
        if (!host.matches(IP_ADDRESS)) {
            String domain = entry.replaceAll("^\\*?\\.*|\\.+$", "");
            return !domain.isEmpty() && ("." + host.replaceFirst("\\.$", "")).endsWith("." + domain);
        }
        if (!entry.matches("(" + IP_ADDRESS + ")(/[0-9]{1,3})?")) {
            return false;
        }
        try {
            String[] parts = entry.split("/");
            byte[] address = InetAddress.getByName(host).getAddress();
            byte[] network = InetAddress.getByName(parts[0]).getAddress();
            int free = parts.length == 1 ? 0 : 8 * network.length - Integer.parseInt(parts[1]);
            return address.length == network.length
                && new BigInteger(1, address).xor(new BigInteger(1, network)).bitLength() <= free;
        } catch (UnknownHostException invalid) {
            return false;
        }
    }

    /** Gives the user name and the password to the proxy, and never to a server. */
    private static final class Credentials extends Authenticator {
        private final String[] parts;

        Credentials(String userInfo) {
            parts = userInfo.split(":", 2);
        }

        @Override
        protected PasswordAuthentication getPasswordAuthentication() {
            char[] password = (parts.length > 1 ? parts[1] : "").toCharArray();
            return getRequestorType() == RequestorType.PROXY ? new PasswordAuthentication(parts[0], password) : null;
        }
    }
}
