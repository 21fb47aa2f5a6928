<?php

// What the client does when something goes wrong; prints a line for each case.
require 'first-document.php';
require 'all-calls.php';

use Axis\Client\AxisClient;
use Axis\Client\AxisException;

[, $url, $busy, $nobody] = $argv;
$memory = "$files/memory";
$client = new AxisClient($url, $token, $memory, lang: 'vi');

function code(callable $call): void
{
    try {
        $call();
        echo "no error\n";
    } catch (AxisException $error) {
        echo "error $error->code", $error->hint === '' ? '' : ' with a next step', "\n";
    }
}

$signed = $sender->sign(file_get_contents("$files/third.edxml"));
code(fn () => (new AxisClient($nobody, $token, $memory, patience: 0))->submit($signed));
[$resumed] = $client->resume();
$client->recall($resumed, 'Gửi nhầm', $sender);
$client->repair($signed);
$far = $client->verdict($client->verdict($resumed)->packageId)->recipients[0];
echo "resumed $resumed->sign $resumed->state [$far->address $far->state]\n";

code(fn () => $client->submit($sender->sign(file_get_contents("$files/wrong.edxml"))));
code(fn () => (new AxisClient($url, 'axt_wrong', $memory))->search('x'));
code(fn () => (new AxisClient($busy, $token, $memory))->search('x'));
code(fn () => $sender->sign('<edXML>'));
code(fn () => $client->compose(['number' => 'Số: 9/CV'] + $form, [], $sender));
code(fn () => new AxisClient('http://truc.example.vn', $token, $memory));
try {
    (new AxisClient($busy, $token, $memory))->submit('too large');
} catch (AxisException $refusal) { // such a package is not kept
    echo "refused: $refusal->code\n";
}
$recovery = $client->recovery($client->receipts($resumed)[0]->proof);
[$gap] = $recovery->gaps;
$client->reportRepair($gap['log'], ['9/"CV"']);
$isRepaired = !$recovery->isStopped && !$gap['is_repaired'] && $client->recovery()->gaps[0]['is_repaired'];
echo "gap {$gap['log']} ", count($recovery->missing), $isRepaired ? ' repaired' : '', "\n";
echo 'left ', count($client->resume()), "\n";
