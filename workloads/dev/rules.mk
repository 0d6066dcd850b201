# Builds a program that uses Covey's workload library. A Makefile sets these, then includes this:
#
#   PROGRAM       the name of the program
#   SOURCES       its C files; by default all in the folder
#   LIBRARIES     further libraries, by their pkg-config names
#   EMBED_SYMBOL  FORMAT FILE...: compiles files into the program (embed.cmake has the formats)
#   HEADER        the header that declares the embedded files
#
# CFLAGS, CPPFLAGS, LDFLAGS and LDLIBS have their usual meanings.

SOURCES ?= $(wildcard *.c)
CFLAGS ?= -O2 -Wall -Wextra -D_FORTIFY_SOURCE=2 -fstack-protector-strong

embed := $(dir $(lastword $(MAKEFILE_LIST)))embed.cmake
symbols := $(patsubst EMBED_%,%,$(filter EMBED_%,$(.VARIABLES)))
objects := $(SOURCES:%.c=obj/%.o) $(symbols:%=obj/embedded/%.o)
libraries := $(shell pkg-config --libs covey-workloads $(LIBRARIES))
ifneq ($(.SHELLSTATUS),0)
$(error A library is missing: add its -dev package to build.packages)
endif
# The library was compiled with these definitions, and they change the size of types.
compile := $(CC) -std=c11 -D_GNU_SOURCE -D_FILE_OFFSET_BITS=64 \
	$(shell pkg-config --cflags covey-workloads $(LIBRARIES)) -MMD -MP -c
files_of = $(sort $(wildcard $(wordlist 2,$(words $(EMBED_$1)),$(EMBED_$1))))
space := $(subst ,, )

$(PROGRAM): $(objects)
	@echo $(CC) -o $@
	@$(CC) $(LDFLAGS) -Wl,--as-needed -o $@ $(objects) $(libraries) $(LDLIBS)

obj/%.o: %.c
	@mkdir -p $(@D)
	@echo $(CC) $(CFLAGS) $<
	@$(compile) $(CPPFLAGS) $(CFLAGS) -o $@ $<

obj/embedded/%.o: obj/embedded/%.c
	@$(compile) $(CPPFLAGS) $(CFLAGS) -o $@ $<

clean:
	rm -rf obj $(PROGRAM)

.PHONY: clean
.SECONDARY:
.SECONDEXPANSION:
obj/embedded/%.c: $$(call files_of,$$*)
	@mkdir -p $(@D)
	@cmake -DOUTPUT=$@ -DFORMAT=$(firstword $(EMBED_$*)) -DSYMBOL=$* -DHEADER=$(HEADER:%=../../%) \
		-DGZIP=gzip -DBROTLI=brotli '-DFILES=$(subst $(space),;,$^)' -P $(embed)

-include $(wildcard $(objects:.o=.d))
