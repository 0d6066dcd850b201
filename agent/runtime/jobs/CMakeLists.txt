covey_layer(job_queue SOURCES job_queue.c LINKS covey_base)
covey_layer(jobs SOURCES uv_jobs.c LINKS covey_job_queue covey_runtime)
covey_layer(job_table SOURCES uv_job_table.c LINKS covey_runtime covey_keys PkgConfig::JANSSON)
