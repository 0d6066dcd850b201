CREATE DATABASE IF NOT EXISTS wordpress;
CREATE USER IF NOT EXISTS wordpress@localhost;
GRANT ALL ON wordpress.* TO wordpress@localhost;
