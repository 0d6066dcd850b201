# The libraries of the agent and its tools. workloads/ finds its own.

# Debian 12 calls msgpack's pkg-config file "msgpack", Debian 13 "msgpack-c".
pkg_search_module(MSGPACK REQUIRED IMPORTED_TARGET msgpack-c msgpack)
# Debian 13's file names its headers by a path that is relative to nothing; they lie in the
# compiler's own.
get_target_property(msgpack_headers PkgConfig::MSGPACK INTERFACE_INCLUDE_DIRECTORIES)
list(FILTER msgpack_headers INCLUDE REGEX "^/")
set_target_properties(PkgConfig::MSGPACK PROPERTIES INTERFACE_INCLUDE_DIRECTORIES
                                                   "${msgpack_headers}")
covey_require(libuv libsodium sqlite3 yaml-0.1 jansson libmnl libmicrohttpd libcurl libcrypto
              libseccomp avahi-client zlib libarchive)
