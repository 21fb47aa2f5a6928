"""The page from which reports, statistics and audit exports are downloaded."""
