"""The forms, responses, templates and static files that the console and the mailbox share."""
