# These come first, because such apps often have a package.json or a Makefile too.
name: Ruby, Java, Clojure, Scala or Elixir
unsupported: true
detect: [{files: [config.ru, pom.xml, build.gradle, build.gradle.kts, project.clj, build.sbt, mix.exs]}]
