-- Runs once, when the database volume is empty. The axis must not connect as a superuser.
\getenv password POSTGRES_PASSWORD
CREATE ROLE axis LOGIN PASSWORD :'password';
CREATE DATABASE axis OWNER axis;
-- Without a password, the superuser can connect only from inside this container.
ALTER ROLE postgres PASSWORD NULL;
