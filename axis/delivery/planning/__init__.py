"""Apply the rules to stored rows: record statements, and make deliveries follow the plan."""
