"""The model of a province below the national axis, whose offices move in both directions."""
