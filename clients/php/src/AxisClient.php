<?php

declare(strict_types=1);

namespace Axis\Client;

/**
 * One eOffice system at the axis.
 *
 * Every call may be repeated; the client does so where the connection breaks or the axis says "later". What
 * fails in the end throws an AxisException.
 */
final class AxisClient
{
    private const PIECE_BYTES = 4 * 1024 * 1024;
    /** A transfer is given up after so many interruptions in a row without one more byte. */
    private const MOST_INTERRUPTIONS = 5;
    /** If the files are larger than this together, they are uploaded as detached attachments. */
    private const MAX_INLINE_BYTES = 5 * 1024 * 1024;
    private const AGAIN_S = 2;
    private const TUS = ['tus-resumable' => '1.0.0'];

    private readonly Http $http;
    private readonly Memory $memory;
    private string $cursor = '';
    /** Whether a delivery could not be fetched, confirmed or refused since the cursor began. */
    private bool $failed = false;

    /**
     * @param string $token from `axis system token new`
     * @param string $memory a folder that outlives this process, for resume()
     * @param string $lang language of the axis's messages: vi or en
     * @param float $patience for how many seconds a call is repeated, and a result waited for
     * @param string $proxy URL of an outgoing proxy, or none; empty: as in HTTPS_PROXY
     */
    public function __construct(
        string $url,
        string $token,
        string $memory,
        string $lang = 'en',
        float $patience = 60,
        #[\SensitiveParameter] string $proxy = '',
    ) {
        $this->http = new Http($url, trim($token), $lang, $patience, trim($proxy));
        $this->memory = new Memory($memory);
    }

    /**
     * Returns the signed package for a form, if the axis wrote what was asked for. Large files are uploaded as well.
     *
     * @param array<string, mixed> $form the keys of `axis envelope new --form`
     * @param list<string> $files
     */
    public function compose(array $form, array $files, Signer $signer): string
    {
        $files = array_values($files);
        $digests = array_map(fn ($file) => @hash_file('sha256', $file) ?: throw new \RuntimeException("$file cannot be read"), $files);
        $isDetached = array_sum(array_map('filesize', $files)) > self::MAX_INLINE_BYTES;
        $attachments = array_map(fn ($file, $digest) => ['name' => basename($file)]
            + ($isDetached ? ['sha256' => $digest] : ['content' => base64_encode(file_get_contents($file))]), $files, $digests);
        $request = json_encode(['form' => $form, 'attachments' => $attachments], JSON_THROW_ON_ERROR | JSON_UNESCAPED_SLASHES);
        $unsigned = $this->http->send('POST', '/v1/compose', ['content-type' => 'application/json'], $request)->body;
        $ids = Envelope::checkComposed($unsigned, $form, $digests, $isDetached);
        array_map($this->upload(...), $isDetached ? $files : []);
        return $signer->sign($unsigned, $isDetached ? array_combine($ids, $files) : []);
    }

    /** Sends a signed package. The result may still be `waiting`: see verdict(). */
    public function submit(string $signed): Submission
    {
        $name = hash('sha256', $signed) . '.edxml';
        $this->memory->keep($name, $signed); // after a crash from here on, resume() sends the same bytes
        try {
            return $this->postPackage($signed);
        } catch (AxisException $error) {
            if ($error->isRefusal()) {
                $this->memory->forget($name);
            }
            throw $error;
        }
    }

    /** Submits a package again after a restore of the axis, without reopening any delivery. */
    public function repair(string $signed): Submission
    {
        // It is not kept, because resume() would send it as a plain submission. Release 1.1.0 reads only the second header.
        return $this->postPackage($signed, ['axis-repair' => 'true', 'axis-routed-at' => '1970-01-01T00:00:00Z']);
    }

    /** @param array<string, string> $headers */
    private function postPackage(string $signed, array $headers = []): Submission
    {
        $headers += [
            'content-type' => 'application/vnd.edxml+xml',
            'content-digest' => 'sha-256=:' . base64_encode(hash('sha256', $signed, true)) . ':',
        ];
        return $this->judged(json_decode($this->http->send('POST', '/v1/packages', $headers, $signed)->body, true));
    }

    /** Waits for the axis's verdict, and returns how far the package is at each recipient. It also takes a saved id. */
    public function verdict(Submission|string $sent): Submission
    {
        if (is_string($sent)) {
            return $this->judged($this->http->json('/v1/packages/' . rawurlencode($sent)));
        }
        $end = microtime(true) + $this->http->patience;
        do {
            $path = "/v1/packages/$sent->packageId?wait=20&sha256=$sent->sha256";
            $found = $this->judged($this->http->json($path));
        } while ($found->state === 'waiting' && microtime(true) < $end);
        return $found;
    }

    /**
     * Sends again what had no verdict when the process ended; refusals are in the result.
     *
     * @return list<Submission>
     */
    public function resume(): array
    {
        $found = [];
        foreach ($this->memory->packages() as $name) {
            try {
                $found[] = $this->verdict($this->submit($this->memory->read($name)));
            } catch (AxisException $error) {
                if (!$error->isRefusal()) {
                    throw $error;
                }
                $found[] = new Submission(['state' => 'refused', 'sha256' => basename($name, '.edxml')], $error);
            }
        }
        return $found;
    }

    /** Recalls a document: it is not delivered any more, and who has it answers 15 or 16. */
    public function recall(Submission $sent, string $reason, Signer $signer): Submission
    {
        return $this->submit($this->composeRecall($sent, $reason, $signer));
    }

    /** Returns the signed package of recall(), to be kept and submitted. */
    public function composeRecall(Submission $sent, string $reason, Signer $signer): string
    {
        $body = $this->http->send('GET', "/v1/packages/$sent->packageId/body")->body;
        return $signer->sign(Envelope::recall($body, $reason));
    }

    /**
     * Uploads an attachment that travels apart, before the package that names it. After an interruption it goes on
     * where it was, and after a crash, too: call it again with the same file.
     */
    public function upload(string $file): void
    {
        $digest = hash_file('sha256', $file);
        if ($this->http->send('HEAD', "/v1/parts/$digest", expect: [404])->status !== 404) {
            return;
        }
        $size = filesize($file);
        $path = $this->memory->read("$digest.upload");
        $at = $path === null ? -1 : $this->offset($path);
        if ($at < 0) {
            $path = $this->begin($digest, $size);
            $at = 0;
        }
        for ($interruptions = 0; $at < $size;) {
            $moved = $this->append($path, $at, file_get_contents($file, false, null, $at, self::PIECE_BYTES));
            $interruptions = $moved > $at ? 0 : $interruptions + 1;
            if ($interruptions === self::MOST_INTERRUPTIONS) {
                throw $this->http->unreachable("no progress at byte $at");
            }
            $at = $moved;
        }
        $this->http->send('POST', "$path/complete", self::TUS);
        $this->memory->forget("$digest.upload");
    }

    /**
     * Waits up to so many seconds for deliveries, and returns those that came since the last call. What could
     * not be fetched or confirmed is offered again soon, what was not confirmed after some minutes, and all of
     * it to a new client at once.
     *
     * @return list<Delivery>
     */
    public function mailbox(int $waitSeconds = 20): array
    {
        if ($this->failed) {
            $since = $this->list(0); // what fails for long must not hide what comes after it
            if ($since !== []) {
                return $since;
            }
            sleep(self::AGAIN_S);
            $this->cursor = '';
            $this->failed = false;
        }
        return $this->list($waitSeconds);
    }

    /** Fetches a package and its attachments into a folder, and compares them with their digests. */
    public function fetch(Delivery $delivery, string $folder): Received
    {
        return $this->step(function () use ($delivery, $folder): Received {
            if (!is_dir($folder)) {
                mkdir($folder, 0700, true);
            }
            $path = "/v1/deliveries/$delivery->deliveryId";
            $file = "$folder/$delivery->deliveryId.edxml";
            $this->download("$path/body", $file, $delivery->sha256, $delivery->sizeBytes);
            $parts = [];
            foreach ($this->http->json("$path/parts")['items'] as $part) {
                $id = $part['content_id'];
                $parts[$id] = "$folder/$part[sha256]";
                $this->download("$path/parts/" . rawurlencode($id), $parts[$id], $part['sha256'], $part['size_bytes']);
            }
            return new Received($delivery, $file, $parts);
        });
    }

    /** Returns the fields of a package, and saves its attachments in a subfolder of $folder. This counts as a fetch. */
    public function read(Delivery|Submission $about, string $folder): Document
    {
        return $this->step(function () use ($about, $folder): Document {
            $path = $about instanceof Delivery ? "/v1/deliveries/$about->deliveryId" : "/v1/packages/$about->packageId";
            $own = "$folder/" . basename($path);
            $document = new Document($this->http->json("$path/header?wait=20"), $own);
            foreach ($document->attachments as $at => $attachment) {
                if (!is_dir($own)) {
                    mkdir($own, 0700, true);
                }
                $this->download("$path/files/" . ($at + 1), $attachment->file, $attachment->sha256, $attachment->sizeBytes);
            }
            return $document;
        });
    }

    /** Confirms that our system has stored the package. From then on the axis does not offer it again. */
    public function confirm(Delivery $delivery): void
    {
        $this->step(fn () => $this->http->send('POST', "/v1/deliveries/$delivery->deliveryId/confirm"));
    }

    /** Refuses a package that our system cannot store; the sender is told why. */
    public function refuse(Delivery $delivery, string $why): void
    {
        $headers = ['content-type' => 'application/json'];
        $body = json_encode(['why' => $why], JSON_THROW_ON_ERROR);
        $path = "/v1/deliveries/$delivery->deliveryId/refuse";
        $this->step(fn () => $this->http->send('POST', $path, $headers, $body));
    }

    /** Reports a status to the sender: 01 arrived, 02 refused, 03 taken in … 06 done, 13, 15, 16. */
    public function report(Delivery $about, string $code, string $description, Signer $signer): Submission
    {
        return $this->submit($this->composeReport($about, $code, $description, $signer));
    }

    /** Returns the signed package of report(), to be kept and submitted. */
    public function composeReport(Delivery $about, string $code, string $description, Signer $signer): string
    {
        return $signer->sign(Envelope::status($about, $code, $description));
    }

    /**
     * Returns the signed proof of every step of a package that we sent, or of a delivery to us.
     *
     * @return list<Receipt>
     */
    public function receipts(Submission|Delivery $about): array
    {
        $path = $about instanceof Delivery
            ? "/v1/deliveries/$about->deliveryId"
            : "/v1/packages/$about->packageId";
        for ($end = microtime(true) + $this->http->patience;; usleep(300_000)) {
            $found = [];
            do {
                $steps = $this->http->json("$path/receipts?limit=500&skip=" . count($found))['items'];
                array_push($found, ...array_map(fn (array $step) => new Receipt($step), $steps));
            } while (count($steps) === 500);
            if (!in_array(null, array_column($found, 'proof'), true)) {
                return $found;
            }
            if (microtime(true) > $end) {
                throw new AxisException(
                    'client.receipt-pending',
                    'the newest steps are not signed for yet',
                    'ask again in a moment; the notary signs within a second',
                );
            }
        }
    }

    /**
     * Finds offices by words of their names, with or without diacritics, or by any code.
     *
     * @return list<Office>
     */
    public function search(string $words): array
    {
        $found = $this->http->json('/v1/offices/search?q=' . rawurlencode($words));
        return array_map(fn (array $item) => new Office($item), $found['items']);
    }

    /** Returns all offices (`since` 0), or those that changed after a version. */
    public function offices(int $since = 0): OfficeList
    {
        for ($items = [], $after = '';; $after = '&after=' . rawurlencode($page['next'])) {
            $page = $this->http->json("/v1/offices?limit=10000&since=$since$after");
            array_push($items, ...array_map(fn (array $item) => new Office($item), $page['items']));
            if ($page['next'] === null) {
                return new OfficeList($items, $page['version']);
            }
        }
    }

    /** Returns what the axis has lost in restores. The proof of our newest receipt lets it detect one. */
    public function recovery(?string $proof = null): Recovery
    {
        $headers = ['content-type' => 'application/json'];
        $body = json_encode(['checkpoint' => explode("\n\n", $proof ?? '', 2)[1] ?? ''], JSON_THROW_ON_ERROR);
        $answer = $proof === null
            ? $this->http->send('GET', '/v1/recovery', expect: [404])
            : $this->http->send('POST', '/v1/recovery/checkpoint', $headers, $body, [404]);
        $json = $answer->status === 404 ? [] : json_decode($answer->body, true);
        return new Recovery($json ?? throw AxisException::of($answer->status, null));
    }

    /** Reports that we have resubmitted a gap's packages, except the lost documents. */
    public function reportRepair(int $log, array $lost = []): void
    {
        $body = json_encode(['log' => $log, 'lost' => array_values($lost)], JSON_THROW_ON_ERROR);
        $this->http->send('POST', '/v1/recovery/repaired', ['content-type' => 'application/json'], $body);
    }

    /** @return list<Delivery> */
    private function list(int $waitSeconds): array
    {
        $page = $this->http->json("/v1/mailbox?wait=$waitSeconds$this->cursor");
        $this->cursor = '&cursor=' . rawurlencode($page['cursor']);
        return array_map(fn (array $item) => new Delivery($item), $page['items']);
    }

    /** Takes a step with a delivery; where that fails, the mailbox offers the delivery again. */
    private function step(callable $take): mixed
    {
        try {
            return $take();
        } catch (\Throwable $error) {
            $this->failed = true;
            throw $error;
        }
    }

    /** Forgets a package that has its verdict, and throws where that is a refusal. */
    private function judged(array $json): Submission
    {
        $found = new Submission($json);
        if ($found->state !== 'waiting') {
            $this->memory->forget("$found->sha256.edxml");
            if ($found->refusal !== null) {
                throw $found->refusal;
            }
        }
        return $found;
    }

    private function begin(string $digest, int $size): string
    {
        $headers = ['upload-length' => (string) $size, 'upload-metadata' => 'sha256 ' . base64_encode($digest)];
        $begun = $this->http->send('POST', '/v1/uploads', self::TUS + $headers);
        // The axis may know itself by another address than the one we call, so only the upload's id is used.
        $path = '/v1/uploads/' . basename($begun->headers['location']);
        $this->memory->keep("$digest.upload", $path);
        return $path;
    }

    /** Returns how many bytes of an upload the axis has, or -1 where it has forgotten the upload. */
    private function offset(string $path): int
    {
        $answer = $this->http->send('HEAD', $path, self::TUS, expect: [403, 404, 410]);
        return $answer->status < 300 ? (int) $answer->headers['upload-offset'] : -1;
    }

    /** Adds a piece, and returns how far the upload is. */
    private function append(string $path, int $at, string $piece): int
    {
        $headers = ['content-type' => 'application/offset+octet-stream', 'upload-offset' => (string) $at];
        $answer = $this->http->send('PATCH', $path, self::TUS + $headers, $piece, [409]);
        // 409: a piece arrived before the connection broke, and only its answer was lost.
        return max(0, $answer->status === 409 ? $this->offset($path) : (int) $answer->headers['upload-offset']);
    }

    /** Downloads a file whole and verified, or not at all; after an interruption it goes on where it was. */
    private function download(string $path, string $target, string $sha256, int $size): void
    {
        if (is_file($target) && hash_file('sha256', $target) === $sha256) {
            return;
        }
        $part = fopen("$target.part", 'a') ?: throw new \RuntimeException("$target.part cannot be written");
        $at = fstat($part)['size'];
        for ($interruptions = 0; $at < $size;) {
            $this->http->send('GET', $path, $at > 0 ? ['range' => "bytes=$at-"] : [], sink: $part);
            $now = fstat($part)['size'];
            $interruptions = $now > $at ? 0 : $interruptions + 1;
            if ($interruptions === self::MOST_INTERRUPTIONS) {
                throw $this->http->unreachable("no progress at byte $at");
            }
            $at = $now;
        }
        fclose($part);
        $got = hash_file('sha256', "$target.part");
        if ($got !== $sha256) {
            unlink("$target.part");
            throw new AxisException(
                'client.digest-mismatch',
                "what came has the SHA-256 $got; $sha256 was announced",
                'do not use it; fetch it again, and tell the axis operator if it stays so',
            );
        }
        rename("$target.part", $target);
    }
}
