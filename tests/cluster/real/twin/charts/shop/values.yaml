global: {image: ""}
image: ""
hook: {image: "", deletePolicy: before-hook-creation}
url: good-url
file: good-file
password: good-password
mode: good-mode
selector: web
verb: get
schedule: "0 0 29 2 *"
checksum: false
installCRDs: true
probe: false
lockdown: false
worker: false
claim: false
cache: {enabled: true}
