// Tops up c1, pays m1, repeats the payment, and reads the balance. Set API and API_KEY first.

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;

public class Pay {
    static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    public static void main(String[] arguments) throws InterruptedException {
        var topUp = """
            {"kind": "issue", "payee": "c1", "amount": "1000", "currency": "GBP"}""";
        var order = """
            {"payer": "c1", "payee": "m1", "amount": "250", "currency": "GBP"}""";
        System.out.println(call("/v1/payments", "java top-up 1", topUp));
        System.out.println(call("/v1/payments", "java order 1", order));
        // For 24 hours the same key gets the first answer, and pays nothing.
        System.out.println(call("/v1/payments", "java order 1", order));
        System.out.println(call("/v1/customers/c1", null, null));
    }

    static String call(String path, String key, String body) throws InterruptedException {
        var request = HttpRequest.newBuilder(URI.create(System.getenv("API") + path))
            .header("Authorization", "Bearer " + System.getenv("API_KEY"))
            .timeout(Duration.ofSeconds(30));
        if (body != null) {
            request.headers("Idempotency-Key", key, "Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(body));
        }
        for (int attempt = 0; attempt < 10; attempt++) {
            try {
                var reply = HTTP.send(request.build(), HttpResponse.BodyHandlers.ofString());
                int status = reply.statusCode();
                if (status == 200 || status == 201) {
                    return reply.body();
                }
                if (status != 202 && status != 409 && status != 429 && status < 500) {
                    throw new IllegalStateException(status + " " + reply.body());
                }
            } catch (IOException error) {
                // Without a reply the outcome is unknown, as after 409 and 5xx: repeat with the same key.
                System.err.println(error);
            }
            Thread.sleep(1_000);
        }
        throw new IllegalStateException("pending or unknown: repeat later with the same key");
    }
}
