# Defines `key_names FILE`, which prints the names in an EncryptionConfiguration, and never a key.
# shellcheck disable=SC2016 # the variables are the template's
: from in_yaml.sh in_yaml
: from must.sh must

# A name that ends like base64 may be a key in the wrong place.
key_names() {
  { in_yaml "$1" '
    {{- if eq .kind "EncryptionConfiguration" "EncryptionConfig"}}{{println "form"}}{{end}}
    {{- range .resources}}
      {{- range .resources}}{{println "resource" .}}{{end}}
      {{- range .providers}}{{range $kind, $_ := .}}{{println "provider" $kind}}{{with .}}
        {{- with .apiVersion}}{{println "version" .}}{{end}}
        {{- with .name}}{{println "name" .}}{{end}}
        {{- with .endpoint}}{{println "endpoint" .}}{{end}}
        {{- range .keys}}{{with .name}}{{println "name" .}}{{end}}{{end}}
      {{- end}}{{end}}{{end}}
    {{- end}}' || echo unknown; } | must sed -e 's/^name .*=$/unknown/' -e 's|^endpoint unix:/*|socket /|' -e '/^endpoint /d'
}
