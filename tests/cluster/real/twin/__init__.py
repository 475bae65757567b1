"""The scenario `twin`, which judges `revert` by comparing a team with a twin that has made no mistake."""
