"""Find the document, the delivery or the request that a change or a status refers to."""
