covey_layer(listing SOURCES listing.c listing_json.c LINKS covey_base PkgConfig::JANSSON)
covey_layer(restore FOLDERS restore LINKS covey_listing)
covey_layer(offsite SOURCES os_offsite.c offsite_schedule.c LINKS covey_sys covey_desired)
covey_layer(data_machine FOLDERS machine LINKS covey_core covey_job_queue covey_listing covey_copy)
covey_layer(data SOURCES os_inventory.c roots/plan.c roots/steps.c DAEMON uv_*.c points/uv_*.c roots/uv_*.c
  LINKS covey_data_machine covey_offsite covey_copy covey_folders)
