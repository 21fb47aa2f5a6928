"""Business rules for deliveries: states, business statuses, priority lanes and deadlines."""
