import java.io.IOException;
import java.io.Writer;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.ArrayList;
import java.util.List;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/** A `fencepost cluster` for one test. Closing it fails the test unless the verdict is VALID. Copy this file. */
final class Fencepost implements AutoCloseable {
    private static final ObjectMapper JSON = new ObjectMapper();
    private final HttpClient http = HttpClient.newHttpClient();
    private final Process process;
    private final JsonNode addresses;

    Fencepost(String... options) throws IOException {
        var command = new ArrayList<>(List.of("fencepost", "cluster", "--json"));
        command.addAll(List.of(options));
        process = new ProcessBuilder(command).start();
        Runtime.getRuntime().addShutdownHook(new Thread(process::destroy));
        new Thread(() -> process.errorReader().lines().forEach(System.err::println)).start();
        String line = process.inputReader().readLine();
        if (line == null) throw new IOException("fencepost did not start; see its message above");
        addresses = JSON.readTree(line);
    }

    /** A field of the first line, such as bootstrap_servers or ca_file. */
    String get(String field) {
        return addresses.required(field).asString();
    }

    /** Injects a scenario, or a fault such as "kill leader orders-0 for 3s". */
    void inject(String fault) throws IOException, InterruptedException {
        request("POST", "/faults", fault);
    }

    JsonNode request(String method, String path, String body) throws IOException, InterruptedException {
        var request = HttpRequest.newBuilder(URI.create(get("control_url") + path))
            .method(method, HttpRequest.BodyPublishers.ofString(body)).build();
        var response = http.send(request, HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() != 200) throw new IOException(response.body());
        return JSON.readTree(response.body());
    }

    @Override
    public void close() throws IOException, InterruptedException {
        try (Writer input = process.outputWriter()) {
            input.write("quit\n");
        }
        JsonNode result = JSON.readTree(process.inputReader());
        if (process.waitFor() != 0) {
            throw new AssertionError(result.path("verdict").asString() + ": " + result.path("violations").findValues("message")
                + result.path("gaps").findValues("message") + "; " + result.path("replay").asString());
        }
    }
}
