<?php

declare(strict_types=1);

namespace Axis\Client;

/** @internal Reads and writes edXML packages, and makes those that report a status or recall a document. */
final class Envelope
{
    private const QCVN = 'http://www.mic.gov.vn/TBT/QCVN_102_2016';

    /** Returns a package without what the axis refuses: comments and processing instructions. */
    public static function parse(string $xml): \DOMDocument
    {
        $document = new \DOMDocument();
        $before = libxml_use_internal_errors(true);
        $read = $xml !== '' && $document->loadXML($xml, LIBXML_NONET | LIBXML_NOCDATA | LIBXML_PARSEHUGE);
        $error = libxml_get_last_error();
        libxml_clear_errors();
        libxml_use_internal_errors($before);
        if (!$read) {
            throw self::unsignable($error ? trim($error->message) . ", line $error->line" : 'it is no XML');
        }
        if ($document->doctype !== null) {
            throw self::unsignable('it has a document type');
        }
        $refused = (new \DOMXPath($document))->query('//comment() | //processing-instruction()');
        array_map(self::remove(...), iterator_to_array($refused));
        return $document;
    }

    public static function unsignable(string $reason): AxisException
    {
        return new AxisException(
            'signature.not-signable',
            "the package cannot be signed: $reason",
            'correct what the message names; `axis envelope lint` shows all that is wrong',
        );
    }

    /** @return list<\DOMElement> */
    public static function all(\DOMDocument $document, string $name): array
    {
        return iterator_to_array($document->getElementsByTagNameNS(self::QCVN, $name), false);
    }

    public static function only(\DOMDocument $document, string $name): \DOMElement
    {
        $found = self::all($document, $name);
        return count($found) === 1 ? $found[0] : throw self::unsignable('it has ' . count($found) . " elements $name");
    }

    /** Returns the text of a child, or an empty one where there is none. */
    public static function text(\DOMElement $parent, string $name): string
    {
        foreach ($parent->childNodes as $child) {
            if ($child->localName === $name) {
                return trim($child->textContent);
            }
        }
        return '';
    }

    public static function remove(\DOMNode $node): void
    {
        $node->parentNode->removeChild($node);
    }

    public static function add(\DOMElement $parent, string $xml): void
    {
        $parent->appendChild($parent->ownerDocument->importNode(self::parse($xml)->documentElement, true));
    }

    public static function escape(string $text): string
    {
        return htmlspecialchars($text, ENT_XML1 | ENT_QUOTES | ENT_SUBSTITUTE, 'UTF-8');
    }

    /** Returns a status package; existing receivers require its OrganName and StaffInfo. */
    public static function status(Delivery $about, string $code, string $description): string
    {
        $now = new \DateTimeImmutable('now', new \DateTimeZone('Asia/Ho_Chi_Minh'));
        return '<edXML xmlns="' . self::QCVN . '"><edXMLEnvelope><edXMLHeader><MessageHeader>'
            . '<From>' . self::leaf('OrganId', $about->office) . self::leaf('OrganName', $about->office) . '</From>'
            . '<ResponseFor>' . self::leaf('OrganId', $about->from) . self::leaf('Code', $about->sign)
            . self::leaf('DocumentId', $about->documentId) . '</ResponseFor><StaffInfo/>'
            . self::leaf('StatusCode', $code) . self::leaf('Description', $description)
            . self::leaf('Timestamp', $now->format('Y/m/d H:i:s'))
            . '</MessageHeader></edXMLHeader></edXMLEnvelope></edXML>';
    }

    /**
     * Throws unless a composed package has the offices, number and files that were asked for.
     *
     * @param list<string> $digests the SHA-256 of each file
     * @return list<string> their ContentIds
     */
    public static function checkComposed(string $unsigned, array $form, array $digests, bool $isDetached): array
    {
        $document = self::parse($unsigned);
        $plain = fn (string $text) => strtoupper(preg_replace('/\s/u', '', $text));
        $each = fn (string $name, callable $read) => array_map($read, self::all($document, $name));
        $to = $each('To', fn ($office) => $plain(self::text($office, 'OrganId')));
        $asked = array_map(fn ($office) => $plain($office['organ_id'] ?? $office), (array) ($form['recipients'] ?? []));
        $json = $plain(json_encode($form, JSON_UNESCAPED_UNICODE | JSON_UNESCAPED_SLASHES));
        $ids = array_map(fn ($at) => sprintf('%03d-%.24s', $at + 1, $digests[$at]), array_keys($digests));
        $inline = fn ($file) => self::text($file, 'ContentId') . hash('sha256', base64_decode(self::text($file, 'ContentTransferEncoded')));
        $key = array_search(false, [
            'recipients' => !array_diff($to, $asked) && !array_diff($asked, $to)
                && !array_filter($each('OrganId', fn ($code) => !str_contains($json, '"' . $plain($code->textContent) . '"'))),
            'number' => $plain(implode($each('CodeNumber', fn ($n) => "$n->textContent/" . self::text($n->parentNode, 'CodeNotation'))))
                === $plain(implode('/', array_filter([$form['number'] ?? '', $form['notation'] ?? ''], 'strlen'))),
            'attachments' => $each('Reference', fn ($file) => self::text($file, 'ContentId')) === preg_filter('/^/', 'cid:', $ids)
                && $each('Attachment', $inline) === ($isDetached ? [] : array_map(fn ($id, $digest) => "cid:$id$digest", $ids, $digests)),
        ], true);
        return $key === false ? $ids : throw new AxisException(
            'client.compose-mismatch',
            "the composed package was not signed, because it differs from the request in: $key",
            'write each office code and the number exactly, without other text; if they are exact, notify the axis operator',
        );
    }

    /** Returns the package that recalls one: its header, and why, without the attachments. */
    public static function recall(string $sent, string $reason): string
    {
        $document = self::parse($sent);
        $id = self::text(self::only($document, 'MessageHeader'), 'DocumentId');
        foreach (['TraceHeaderList', 'edXMLBody', 'AttachmentEncoded'] as $name) {
            array_map(self::remove(...), self::all($document, $name));
        }
        self::add(
            self::only($document, 'edXMLHeader'),
            '<TraceHeaderList xmlns="' . self::QCVN . '"><Bussiness>' . self::leaf('BussinessDocType', '1')
                . self::leaf('BussinessDocReason', $reason) . self::leaf('DocumentId', $id)
                . '</Bussiness></TraceHeaderList>',
        );
        return $document->C14N(true);
    }

    private static function leaf(string $name, ?string $text): string
    {
        return $text === null ? '' : "<$name>" . self::escape($text) . "</$name>";
    }
}
