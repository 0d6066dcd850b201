# covey_list_top_level_domains(OUTPUT)
# Writes the endings of the internet's host names, from Debian's copy of the Public Suffix List. Each
# is on a line of its own, and the first line is empty.
function(covey_list_top_level_domains output)
  set(source /usr/share/publicsuffix/public_suffix_list.dat)
  if(NOT EXISTS ${source})
    message(FATAL_ERROR "${source} is missing. Run: provisioning/packages.sh build")
  endif()
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
  # The list has an international domain in Unicode, and its ASCII form in the comment above it.
  file(STRINGS ${source} domains ENCODING UTF-8 REGEX "^[*a-z0-9.-]+$|^// xn--[a-z0-9-]+ ")
  list(TRANSFORM domains REPLACE "^// ([a-z0-9-]+) .*" "\\1")
  list(TRANSFORM domains REPLACE ".*[.]" "")
  list(REMOVE_DUPLICATES domains)
  list(REMOVE_ITEM domains arpa onion) # no site on the internet has such a name
  list(JOIN domains "\n" lines)
  file(CONFIGURE OUTPUT ${output} CONTENT "\n${lines}\n")
endfunction()
