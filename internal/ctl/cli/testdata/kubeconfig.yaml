apiVersion: v1
kind: Config
current-context: test
clusters:
- {name: test, cluster: {server: "http://api"}}
- {name: proxy, cluster: {server: "http://localhost:8080"}}
contexts:
- {name: test, context: {cluster: test}}
- {name: shop, context: {cluster: test, namespace: shop}}
- {name: proxy, context: {cluster: proxy}}
