covey_layer(core FOLDERS . address commit commit/gates data flock health machine revision
  system work work/current work/release work/trial work/update
  LINKS covey_desired covey_member covey_record covey_lease)
