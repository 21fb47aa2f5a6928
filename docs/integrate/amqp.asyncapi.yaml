# Generated from the code; update with `.venv/bin/python -m tests.project.pages`.
asyncapi: 3.0.0
info:
  title: 'Document interconnection axis: AMQP API'
  version: 1.0.0
  description: This API is for systems that keep a connection open. Each system has its own user and
    virtual host, both named `system.SYSTEM`. The axis declares the exchanges and queues in the virtual
    host. See amqp.md for runnable examples.
  license:
    name: Apache-2.0
defaultContentType: application/json
servers:
  axis:
    host: axis.example:5671
    pathname: /{account}
    protocol: amqps
    protocolVersion: 0.9.1
    variables:
      account:
        description: '`system.` followed by the system ID, percent-encoded'
    security:
    - $ref: '#/components/securitySchemes/password'
    - $ref: '#/components/securitySchemes/certificate'
channels:
  submit:
    address: submit
    description: Packages submitted for delivery.
    messages:
      Package:
        $ref: '#/components/messages/Package'
      Reference:
        $ref: '#/components/messages/Reference'
    bindings:
      amqp:
        is: routingKey
        exchange:
          name: axis.in
          type: topic
          durable: true
  events:
    address: axis.events
    description: Results of submitted packages. The queue is bound to the exchange axis.out with the
      routing key event.
    messages:
      Accepted:
        $ref: '#/components/messages/Accepted'
      Refused:
        $ref: '#/components/messages/Refused'
      RequestRefused:
        $ref: '#/components/messages/RequestRefused'
    bindings:
      amqp:
        is: queue
        queue:
          name: axis.events
          durable: true
  deliveries-express:
    address: axis.deliveries.express
    description: The system's pending deliveries in the express lane. The queue is bound to the exchange
      axis.out with the routing key axis.deliveries.express.
    messages:
      Delivery:
        $ref: '#/components/messages/Delivery'
    bindings:
      amqp:
        is: queue
        queue:
          name: axis.deliveries.express
          durable: true
  deliveries-normal:
    address: axis.deliveries.normal
    description: The system's pending deliveries in the normal lane. The queue is bound to the exchange
      axis.out with the routing key axis.deliveries.normal.
    messages:
      Delivery:
        $ref: '#/components/messages/Delivery'
    bindings:
      amqp:
        is: queue
        queue:
          name: axis.deliveries.normal
          durable: true
  request-fetch:
    address: request.fetch
    description: 'A request for a delivery''s content.


      Large content is requested one chunk at a time.'
    messages:
      Fetch:
        $ref: '#/components/messages/Fetch'
    bindings:
      amqp:
        is: routingKey
        exchange:
          name: axis.in
          type: topic
          durable: true
  request-confirm:
    address: request.confirm
    description: A confirmation that the receiving system has stored a fetched delivery.
    messages:
      Confirm:
        $ref: '#/components/messages/Confirm'
    bindings:
      amqp:
        is: routingKey
        exchange:
          name: axis.in
          type: topic
          durable: true
  request-refuse:
    address: request.refuse
    description: 'A report that the receiving system cannot accept a delivery.


      If a clerk rejects the document, send status 02 instead.'
    messages:
      Refuse:
        $ref: '#/components/messages/Refuse'
    bindings:
      amqp:
        is: routingKey
        exchange:
          name: axis.in
          type: topic
          durable: true
  request-receipt:
    address: request.receipt
    description: A request for the receipt of a sent package.
    messages:
      Receipt:
        $ref: '#/components/messages/Receipt'
    bindings:
      amqp:
        is: routingKey
        exchange:
          name: axis.in
          type: topic
          durable: true
  answers:
    address: null
    description: Responses use RabbitMQ's direct reply-to. Consume from amq.rabbitmq.reply-to in no-ack
      mode, and set reply_to to that name in each request.
    messages:
      Piece:
        $ref: '#/components/messages/Piece'
      Done:
        $ref: '#/components/messages/Done'
      Proof:
        $ref: '#/components/messages/Proof'
      RequestRefused:
        $ref: '#/components/messages/RequestRefused'
operations:
  submit:
    action: send
    channel:
      $ref: '#/channels/submit'
    summary: Submit a package. The result arrives as an event, however long validation takes.
    messages:
    - $ref: '#/channels/submit/messages/Package'
    - $ref: '#/channels/submit/messages/Reference'
  learn:
    action: receive
    channel:
      $ref: '#/channels/events'
    summary: Receive the receipts and refusals for submitted packages.
  take-express:
    action: receive
    channel:
      $ref: '#/channels/deliveries-express'
    summary: Receive a delivery notification. Acknowledge the message after confirming or refusing
      the delivery.
  take-normal:
    action: receive
    channel:
      $ref: '#/channels/deliveries-normal'
    summary: Receive a delivery notification. Acknowledge the message after confirming or refusing
      the delivery.
  request-fetch:
    action: send
    channel:
      $ref: '#/channels/request-fetch'
    summary: 'A request for a delivery''s content.


      Large content is requested one chunk at a time.'
    reply:
      address:
        location: $message.header#/reply_to
      channel:
        $ref: '#/channels/answers'
      messages:
      - $ref: '#/channels/answers/messages/Piece'
      - $ref: '#/channels/answers/messages/RequestRefused'
  request-confirm:
    action: send
    channel:
      $ref: '#/channels/request-confirm'
    summary: A confirmation that the receiving system has stored a fetched delivery.
    reply:
      address:
        location: $message.header#/reply_to
      channel:
        $ref: '#/channels/answers'
      messages:
      - $ref: '#/channels/answers/messages/Done'
      - $ref: '#/channels/answers/messages/RequestRefused'
  request-refuse:
    action: send
    channel:
      $ref: '#/channels/request-refuse'
    summary: 'A report that the receiving system cannot accept a delivery.


      If a clerk rejects the document, send status 02 instead.'
    reply:
      address:
        location: $message.header#/reply_to
      channel:
        $ref: '#/channels/answers'
      messages:
      - $ref: '#/channels/answers/messages/Done'
      - $ref: '#/channels/answers/messages/RequestRefused'
  request-receipt:
    action: send
    channel:
      $ref: '#/channels/request-receipt'
    summary: A request for the receipt of a sent package.
    reply:
      address:
        location: $message.header#/reply_to
      channel:
        $ref: '#/channels/answers'
      messages:
      - $ref: '#/channels/answers/messages/Proof'
      - $ref: '#/channels/answers/messages/RequestRefused'
components:
  messages:
    Package:
      summary: The exact content of a package. The result is returned as an event.
      contentType: application/xml
      headers:
        type: object
        properties:
          sha256:
            type: string
            pattern: ^[0-9a-f]{64}$
            description: Optional SHA-256 digest that the axis checks against the message body
          repair:
            type: boolean
            description: Marks a submission after a restore, which reopens nothing
      payload:
        type: string
        format: binary
      correlationId:
        description: Matches the response to this message. Defaults to message_id.
        location: $message.header#/correlation_id
      x-amqp-properties:
        user_id:
          required: true
          description: The user name of the connection. RabbitMQ refuses a message with a different
            user name, and the AMQP hub refuses a message without a user name.
        delivery_mode:
          required: true
          const: 2
        content_encoding:
          description: Empty or UTF-8. Compressed content is not supported.
    Piece:
      summary: A chunk of a delivery's content. Request further chunks until you have received size_bytes
        bytes.
      contentType: application/xml
      headers:
        type: object
        required:
        - delivery_id
        - package_id
        - sha256
        - size_bytes
        - offset
        properties:
          delivery_id:
            type: string
            format: uuid
          package_id:
            type: string
            format: uuid
          sha256:
            type: string
            description: SHA-256 digest of the whole package
          size_bytes:
            type: integer
            description: Size of the whole package in bytes
          offset:
            type: integer
      payload:
        type: string
        format: binary
      correlationId:
        location: $message.header#/correlation_id
      bindings:
        amqp:
          messageType: piece
    Reference:
      summary: A submission that refers to a package already uploaded over HTTP as a part.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Reference'
      correlationId:
        description: Matches the response to this message. Defaults to message_id.
        location: $message.header#/correlation_id
      x-amqp-properties:
        user_id:
          required: true
          description: The user name of the connection. RabbitMQ refuses a message with a different
            user name, and the AMQP hub refuses a message without a user name.
        delivery_mode:
          required: true
          const: 2
        content_encoding:
          description: Empty or UTF-8. Compressed content is not supported.
    Fetch:
      summary: 'A request for a delivery''s content.


        Large content is requested one chunk at a time.'
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Fetch'
      correlationId:
        description: Matches the response to this message. Defaults to message_id.
        location: $message.header#/correlation_id
      x-amqp-properties:
        user_id:
          required: true
          description: The user name of the connection. RabbitMQ refuses a message with a different
            user name, and the AMQP hub refuses a message without a user name.
        delivery_mode:
          required: true
          const: 2
        content_encoding:
          description: Empty or UTF-8. Compressed content is not supported.
    Confirm:
      summary: A confirmation that the receiving system has stored a fetched delivery.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Confirm'
      correlationId:
        description: Matches the response to this message. Defaults to message_id.
        location: $message.header#/correlation_id
      x-amqp-properties:
        user_id:
          required: true
          description: The user name of the connection. RabbitMQ refuses a message with a different
            user name, and the AMQP hub refuses a message without a user name.
        delivery_mode:
          required: true
          const: 2
        content_encoding:
          description: Empty or UTF-8. Compressed content is not supported.
    Refuse:
      summary: 'A report that the receiving system cannot accept a delivery.


        If a clerk rejects the document, send status 02 instead.'
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Refuse'
      correlationId:
        description: Matches the response to this message. Defaults to message_id.
        location: $message.header#/correlation_id
      x-amqp-properties:
        user_id:
          required: true
          description: The user name of the connection. RabbitMQ refuses a message with a different
            user name, and the AMQP hub refuses a message without a user name.
        delivery_mode:
          required: true
          const: 2
        content_encoding:
          description: Empty or UTF-8. Compressed content is not supported.
    Receipt:
      summary: A request for the receipt of a sent package.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Receipt'
      correlationId:
        description: Matches the response to this message. Defaults to message_id.
        location: $message.header#/correlation_id
      x-amqp-properties:
        user_id:
          required: true
          description: The user name of the connection. RabbitMQ refuses a message with a different
            user name, and the AMQP hub refuses a message without a user name.
        delivery_mode:
          required: true
          const: 2
        content_encoding:
          description: Empty or UTF-8. Compressed content is not supported.
    Delivery:
      summary: 'A notice that a package is waiting for one of the receiving system''s offices.


        To download the package, send ``request.fetch``.'
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Delivery'
      correlationId:
        location: $message.header#/correlation_id
      bindings:
        amqp:
          messageType: delivery
    Accepted:
      summary: A notice that the server has accepted a package and is now responsible for it.
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Accepted'
      correlationId:
        location: $message.header#/correlation_id
      bindings:
        amqp:
          messageType: accepted
    Refused:
      summary: 'A notice that a submission was refused.


        ``package_id`` is null if the AMQP gateway itself refused the submission.'
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Refused'
      correlationId:
        location: $message.header#/correlation_id
      bindings:
        amqp:
          messageType: refused
    RequestRefused:
      summary: 'A notice that a request was refused.


        ``correlation_id`` identifies the request.'
      contentType: application/json
      payload:
        $ref: '#/components/schemas/RequestRefused'
      correlationId:
        location: $message.header#/correlation_id
      bindings:
        amqp:
          messageType: request-refused
    Done:
      summary: 'An acknowledgement that a delivery was recorded as confirmed or refused.


        Repeating the request has no further effect.'
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Done'
      correlationId:
        location: $message.header#/correlation_id
      bindings:
        amqp:
          messageType: done
    Proof:
      summary: 'The response to a receipt request.


        ``receipt`` is null if the notary has not signed the receipt yet.'
      contentType: application/json
      payload:
        $ref: '#/components/schemas/Proof'
      correlationId:
        location: $message.header#/correlation_id
      bindings:
        amqp:
          messageType: receipt
  schemas:
    Reference:
      title: Reference
      description: A submission that refers to a package already uploaded over HTTP as a part.
      type: object
      properties:
        sha256:
          description: SHA-256 digest in lower-case hexadecimal
          type: string
          pattern: ^[0-9a-f]{64}$
        size_bytes:
          type: integer
          minimum: 1
      required:
      - sha256
      - size_bytes
      additionalProperties: false
    Fetch:
      title: Fetch
      description: 'A request for a delivery''s content.


        Large content is requested one chunk at a time.'
      type: object
      properties:
        delivery_id:
          type: string
          format: uuid
        offset:
          description: Byte offset at which the chunk starts
          type: integer
          minimum: 0
          default: 0
        part:
          description: The content_id of a detached attachment, or null to fetch the package itself
          anyOf:
          - type: string
          - type: 'null'
          default: null
      required:
      - delivery_id
      additionalProperties: false
    Confirm:
      title: Confirm
      description: A confirmation that the receiving system has stored a fetched delivery.
      type: object
      properties:
        delivery_id:
          type: string
          format: uuid
      required:
      - delivery_id
      additionalProperties: false
    Refuse:
      title: Refuse
      description: 'A report that the receiving system cannot accept a delivery.


        If a clerk rejects the document, send status 02 instead.'
      type: object
      properties:
        delivery_id:
          type: string
          format: uuid
        reason:
          type: string
          maxLength: 1000
          minLength: 1
      required:
      - delivery_id
      - reason
      additionalProperties: false
    Receipt:
      title: Receipt
      description: A request for the receipt of a sent package.
      type: object
      properties:
        package_id:
          type: string
          format: uuid
      required:
      - package_id
      additionalProperties: false
    Delivery:
      title: Delivery
      description: 'A notice that a package is waiting for one of the receiving system''s offices.


        To download the package, send ``request.fetch``.'
      type: object
      properties:
        type:
          enum:
          - delivery
        delivery_id:
          type: string
          format: uuid
        package_id:
          type: string
          format: uuid
        kind:
          description: 'Message type: `document`, `status` or another registered type'
          type: string
        sender:
          description: The sender's OrganId as it appears in the package
          type: string
        address:
          description: The recipient's OrganId as it appears in the package
          type: string
        office_id:
          description: ID of the office that receives the delivery
          type: string
        sha256:
          description: SHA-256 digest in lower-case hexadecimal
          type: string
          pattern: ^[0-9a-f]{64}$
        size_bytes:
          type: integer
        priority_lane:
          enum:
          - express
          - normal
        routed_at:
          type: string
        document_id:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        sign:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        status_code:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        parts:
          type: array
          items:
            $ref: '#/components/schemas/Part'
          default: []
        weak:
          description: The weakness of the package's signature, such as `legacy-unsigned`
          anyOf:
          - type: string
          - type: 'null'
          default: null
      required:
      - type
      - delivery_id
      - package_id
      - kind
      - sender
      - address
      - office_id
      - sha256
      - size_bytes
      - priority_lane
      - routed_at
    Part:
      title: Part
      description: 'An attachment that is transferred separately from its package.


        To download it, send ``request.fetch`` with the ``part`` field.'
      type: object
      properties:
        content_id:
          type: string
        sha256:
          description: SHA-256 digest in lower-case hexadecimal
          type: string
          pattern: ^[0-9a-f]{64}$
        size_bytes:
          type: integer
        name:
          description: File name from the signed package. Use it for display only, never as a path.
          anyOf:
          - type: string
          - type: 'null'
          default: null
        content_type:
          anyOf:
          - type: string
          - type: 'null'
          default: null
      required:
      - content_id
      - sha256
      - size_bytes
    Accepted:
      title: Accepted
      description: A notice that the server has accepted a package and is now responsible for it.
      type: object
      properties:
        type:
          enum:
          - accepted
        package_id:
          type: string
          format: uuid
        sha256:
          description: SHA-256 digest in lower-case hexadecimal
          type: string
          pattern: ^[0-9a-f]{64}$
        size_bytes:
          type: integer
        decided_at:
          type: string
        document_id:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        sign:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        receipt:
          description: The receipt in C2SP tlog-proof format. It is null if the receipt has not been
            signed yet; use request.receipt to get it later.
          anyOf:
          - type: string
          - type: 'null'
          default: null
        earlier_package_id:
          description: ID of the sender's most recent earlier package with the same DocumentId
          anyOf:
          - type: string
            format: uuid
          - type: 'null'
          default: null
      required:
      - type
      - package_id
      - sha256
      - size_bytes
      - decided_at
    Refused:
      title: Refused
      description: 'A notice that a submission was refused.


        ``package_id`` is null if the AMQP gateway itself refused the submission.'
      type: object
      properties:
        type:
          enum:
          - refused
        why:
          $ref: '#/components/schemas/Why'
        package_id:
          anyOf:
          - type: string
            format: uuid
          - type: 'null'
          default: null
        sha256:
          anyOf:
          - description: SHA-256 digest in lower-case hexadecimal
            type: string
            pattern: ^[0-9a-f]{64}$
          - type: 'null'
          default: null
        size_bytes:
          anyOf:
          - type: integer
          - type: 'null'
          default: null
        decided_at:
          anyOf:
          - type: string
          - type: 'null'
          default: null
      required:
      - type
      - why
    Why:
      title: Why
      description: The reason for a refusal, with an error code and human-readable messages.
      type: object
      properties:
        code:
          type: string
        fault:
          description: Error category. For `input`, correct the message. For `outage`, retry later.
            For `axis`, contact the operator.
          enum:
          - axis
          - input
          - outage
        text:
          $ref: '#/components/schemas/Text'
        hint:
          $ref: '#/components/schemas/Text'
        place:
          anyOf:
          - $ref: '#/components/schemas/Place'
          - type: 'null'
          default: null
      required:
      - code
      - fault
      - text
      - hint
    Text:
      title: Text
      description: A message in English and Vietnamese.
      type: object
      properties:
        en:
          type: string
        vi:
          type: string
      required:
      - en
      - vi
    Place:
      title: Place
      description: The location of an error in a package.
      type: object
      properties:
        xpath:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        line:
          anyOf:
          - type: integer
          - type: 'null'
          default: null
        column:
          anyOf:
          - type: integer
          - type: 'null'
          default: null
      required: []
    RequestRefused:
      title: RequestRefused
      description: 'A notice that a request was refused.


        ``correlation_id`` identifies the request.'
      type: object
      properties:
        type:
          enum:
          - request-refused
        request:
          type: string
        why:
          $ref: '#/components/schemas/Why'
      required:
      - type
      - request
      - why
    Done:
      title: Done
      description: 'An acknowledgement that a delivery was recorded as confirmed or refused.


        Repeating the request has no further effect.'
      type: object
      properties:
        type:
          enum:
          - done
        delivery_id:
          type: string
          format: uuid
        state:
          type: string
      required:
      - type
      - delivery_id
      - state
    Proof:
      title: Proof
      description: 'The response to a receipt request.


        ``receipt`` is null if the notary has not signed the receipt yet.'
      type: object
      properties:
        type:
          enum:
          - receipt
        package_id:
          type: string
          format: uuid
        receipt:
          anyOf:
          - type: string
          - type: 'null'
      required:
      - type
      - package_id
      - receipt
  securitySchemes:
    password:
      type: userPassword
      description: SASL PLAIN over TLS
    certificate:
      type: X509
      description: SASL EXTERNAL. The certificate's common name must be the user name.
