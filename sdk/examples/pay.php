<?php
// Tops up c1, pays m1, repeats the payment, and reads the balance. Set API and API_KEY first.

function call(string $path, string $key = '', ?array $body = null): string
{
    $http = [
        'header' => ['Authorization: Bearer ' . getenv('API_KEY')],
        'timeout' => 30, 'ignore_errors' => true, 'follow_location' => 0,
    ];
    if ($body) {
        array_push($http['header'], "Idempotency-Key: $key", 'Content-Type: application/json');
        $http += ['method' => 'POST', 'content' => json_encode($body)];
    }
    for ($attempt = 0; $attempt < 10; $attempt++) {
        $text = @file_get_contents(getenv('API') . $path, false, stream_context_create(['http' => $http]));
        // Without a reply the outcome is unknown, as after 409 and 5xx: repeat with the same key.
        $status = $text && json_decode($text) ? (int) explode(' ', $http_response_header[0])[1] : 0;
        if ($status === 200 || $status === 201) {
            return $text;
        }
        if (!in_array($status, [0, 202, 409, 429]) && $status < 500) {
            throw new RuntimeException("$status $text");
        }
        sleep(1);
    }
    throw new RuntimeException('pending or unknown: repeat later with the same key');
}

$topUp = ['kind' => 'issue', 'payee' => 'c1', 'amount' => '1000', 'currency' => 'GBP'];
$order = ['payer' => 'c1', 'payee' => 'm1', 'amount' => '250', 'currency' => 'GBP'];
echo call('/v1/payments', 'php top-up 1', $topUp), "\n";
echo call('/v1/payments', 'php order 1', $order), "\n";
// For 24 hours the same key gets the first answer, and pays nothing.
echo call('/v1/payments', 'php order 1', $order), "\n";
echo call('/v1/customers/c1'), "\n";
