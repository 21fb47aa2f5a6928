<?php

// Arguments: a server and proxy options.
require 'vendor/autoload.php';

foreach (array_slice($argv, 2) as $proxy) {
    try {
        (new Axis\Client\AxisClient($argv[1], 'axt_x', 'memory', patience: 0, proxy: $proxy))->offices();
        echo "ok\n";
    } catch (Axis\Client\AxisException $error) {
        echo $error->getMessage(), "\n";
    }
}
