covey_layer(core FOLDERS . address commit commit/gates data flock health machine points revision
  system work work/builds work/current work/one_off work/process work/release work/trial
  work/update
  LINKS covey_desired covey_member covey_record covey_lease)
