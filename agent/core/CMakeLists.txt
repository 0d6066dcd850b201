covey_layer(core FOLDERS . address commit data flock health machine work work/release work/trial
  LINKS covey_desired covey_member covey_record covey_lease)
