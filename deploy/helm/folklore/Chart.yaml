apiVersion: v2
name: folklore
description: Replicas of one Folklore bank, serving agents over HTTP
type: application
version: 0.1.5
appVersion: 0.1.5
