"""The values that the rules read and the planner changes: documents, packages and statements."""
