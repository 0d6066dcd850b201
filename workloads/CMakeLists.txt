# The example workloads and the library they share: a project of its own, which Covey's build includes
# so that one command makes all packages. README.md says how to build it alone.
cmake_minimum_required(VERSION 3.25)
file(STRINGS ../CMakeLists.txt covey_project REGEX "^project")
string(REGEX MATCH "[0-9.]+" covey_version "${covey_project}")
project(covey-workloads VERSION ${covey_version} LANGUAGES C)

if(PROJECT_IS_TOP_LEVEL)
  # All that it takes from Covey: the three libraries that covey-workloads-dev gives to any user.
  include(../cmake/layers.cmake)
  covey_require(libmicrohttpd)
  covey_layer(base FOLDERS ../proto/base)
  add_subdirectory(../agent/sys sys)
  add_subdirectory(../agent/http http)
endif()
covey_require(jansson librabbitmq libcurl)

# 32-bit Raspberry Pi OS compiles for ARMv6, where 64-bit atomics are calls of libatomic.
covey_layer(workload FOLDERS lib lib/http
  LINKS covey_http covey_sys PkgConfig::JANSSON Threads::Threads atomic m)

# What the programs that talk to RabbitMQ share, and what its messages say.
covey_layer(amqp FOLDERS lib/amqp LINKS covey_workload PkgConfig::RABBITMQ)
covey_layer(orders
  SOURCES orders/notice.c orders/order_read.c orders/order_write.c orders/outcome.c orders/verify.c
  LINKS covey_workload)
covey_layer(orders_app SOURCES orders/app.c orders/topology.c LINKS covey_amqp covey_orders)

# covey_embed(TARGET FILE SYMBOL): the bytes of FILE as `const char SYMBOL[]` and
# `const size_t SYMBOL_len`.
function(covey_embed target file symbol)
  set(generated ${CMAKE_CURRENT_BINARY_DIR}/${symbol}.c)
  covey_embed_files(${generated} FORMAT bytes SYMBOL ${symbol} FILES ${CMAKE_CURRENT_SOURCE_DIR}/${file})
  target_sources(${target} PRIVATE ${generated})
endfunction()

# covey_workload(NAME source...): the program NAME.
function(covey_workload name)
  add_executable(${name} ${ARGN})
  target_link_libraries(${name} PRIVATE covey_workload)
endfunction()

# What talks to PostgreSQL.
pkg_check_modules(LIBPQ REQUIRED IMPORTED_TARGET libpq)
covey_layer(workload_pg FOLDERS lib/pg LINKS covey_workload PkgConfig::LIBPQ)
covey_layer(ledger SOURCES orders/ledger.c LINKS covey_orders_app covey_workload_pg)

covey_workload(metrics-app metrics-app/main.c)
covey_workload(rest-api rest-api/main.c rest-api/users.c rest-api/users_http.c rest-api/process.c)
covey_embed(rest-api rest-api/openapi.json rest_api_openapi)
covey_workload(batch-job batch-job/main.c)
covey_workload(log-generator log-generator/main.c log-generator/scenarios.c)

foreach(service IN ITEMS payment-service fulfillment-service)
  covey_workload(${service} ${service}/main.c)
endforeach()
covey_workload(notification-service notification-service/main.c notification-service/sink.c)
covey_workload(order-generator order-generator/main.c order-generator/outbox.c)
covey_workload(orderctl orderctl/main.c orderctl/dead_letters.c orderctl/check.c)
foreach(program IN ITEMS payment-service fulfillment-service notification-service order-generator
                         orderctl)
  target_link_libraries(${program} PRIVATE covey_orders_app)
endforeach()
target_link_libraries(order-generator PRIVATE covey_ledger)
target_link_libraries(fulfillment-service PRIVATE covey_ledger)
covey_layer(mail FOLDERS lib/mail LINKS covey_workload PkgConfig::CURL)
covey_workload(notify-smtp notify-smtp/main.c)
target_link_libraries(notify-smtp PRIVATE covey_mail)
covey_layer(alert_news SOURCES alert-sender/news.c alert-sender/schedule.c LINKS covey_workload)
covey_workload(alert-sender alert-sender/main.c alert-sender/channel.c)
target_link_libraries(alert-sender PRIVATE covey_alert_news covey_mail)

add_subdirectory(smartbiz-api)
add_subdirectory(smartbiz-ui)
covey_workload(smartbiz-move-in smartbiz-move-in/main.c smartbiz-move-in/mapping.c smartbiz-move-in/rows.c)
target_link_libraries(smartbiz-move-in PRIVATE covey_smartbiz_text covey_smartbiz_schema)
add_subdirectory(dev)

install(TARGETS orderctl smartbiz-move-in RUNTIME)
install(TARGETS metrics-app rest-api batch-job log-generator smartbiz-api smartbiz-ui
        order-generator payment-service fulfillment-service notification-service notify-smtp alert-sender
        RUNTIME DESTINATION lib/covey/workloads)
