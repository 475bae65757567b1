image: ""
size: good-size
