# Prints one word for each of the given paths: directory, file, empty, other or none.

for path; do
  if [ -d "$path" ]; then echo directory
  elif [ -f "$path" ] && [ -s "$path" ]; then echo file
  elif [ -f "$path" ]; then echo empty
  elif [ -e "$path" ]; then echo other
  else echo none
  fi
done
