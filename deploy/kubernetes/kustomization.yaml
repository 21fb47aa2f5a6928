# Set the image and the namespace here, then run: kubectl apply -k deploy/kubernetes
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: axis
resources: [axis.yaml]
images:
  - {name: axis, newName: registry.example.vn/axis, newTag: "1"}
