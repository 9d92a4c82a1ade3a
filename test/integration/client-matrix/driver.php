<?php
// Drives phpredis. See client-matrix.test.ts for the protocol.

$isCluster = $argv[1] === 'cluster';
$ports = array_slice($argv, 2);
$login = ['app', getenv('PASSWORD')];
$tls = ['cafile' => getenv('CA_FILE')];
if ($isCluster) {
    $seeds = array_map(fn ($port) => "127.0.0.1:$port", $ports);
} else {
    $client = new Redis();
    $client->connect('tls://127.0.0.1', (int) $ports[0], 0, null, 0, 0, ['stream' => $tls, 'auth' => $login]);
    $client->select(1);
}

while ($line = fgets(STDIN)) {
    $keys = explode(' ', trim($line));
    try {
        $client ??= new RedisCluster(null, $seeds, 10, 10, false, $login, $tls);
        if (array_shift($keys) === 'read') {
            echo implode(' ', $client->mget($keys)), "\n";
            continue;
        }
        if (!$isCluster) $client->multi();
        $replies = array_map(fn ($key) => $client->set($key, $key), $keys);
        if (!$isCluster) $replies = $client->exec();
        echo $replies === array_fill(0, count($keys), true) ? 'OK' : json_encode($replies), "\n";
    } catch (Throwable $error) {
        // RedisCluster asks only the masters that it knows, so it cannot outlive a sole master.
        if ($isCluster) $client = null;
        echo json_encode($error->getMessage()), "\n";
    }
}
