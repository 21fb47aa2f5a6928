"""Private PostgreSQL and S3 servers for the tools and the tests."""
