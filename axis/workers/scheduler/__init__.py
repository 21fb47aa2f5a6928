"""The scheduler, which repeats notices, releases and expires deliveries, and sends reminders."""
