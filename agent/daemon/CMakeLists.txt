file(GLOB sources CONFIGURE_DEPENDS *.c api/*.c api/deploy/*.c api/page/*.c space/*.c)
target_sources(agentd PRIVATE ${sources})
target_link_libraries(agentd PRIVATE
  covey_job_table covey_commit covey_data covey_web covey_mdns covey_one_off covey_disks covey_system covey_prerequisites covey_builds covey_policy covey_k3s_install covey_trust covey_vip covey_instance)
